package node

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// ReportDamage implements the function of package nodesvc, which has the contract.
func ReportDamage(config Config, err error) {
	if !slotlog.IsDamaged(err) || MayRepair(config, err) {
		return
	}
	logger := config.logger()
	if failure := reportDamage(config, logger, err); failure != nil {
		logger.Warn("cannot tell the control plane of the damage", "error", failure)
	}
}

// reportDamage sends a heartbeat without a session, if the control plane knows the node with this store.
func reportDamage(config Config, logger *slog.Logger, damage error) error {
	own, err := datadir.ReadIdentity(filepath.Join(config.DataDir, datadir.IdentityName), config.ID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), membership.LeaveCallTimeout)
	defer cancel()
	control, closeControl, err := config.connect(logger)
	if err != nil {
		return err
	}
	defer closeControl()
	known, err := control.Node(ctx, config.ID)
	if err != nil || known.StoreID != own.StoreID || known.Store != nil && known.Store.Damaged != "" {
		return err
	}
	report := api.StoreReport{Damaged: damage.Error()}.Limited()
	_, err = control.Beat(ctx, config.ID, api.Beat{Unhealthy: "its data directory is damaged", Store: &report})
	return err
}

// MayRepair implements the function of package nodesvc, which has the contract.
func MayRepair(config Config, err error) bool {
	return slotlog.IsDamaged(err) && datadir.NoteDamageIn(config.DataDir, err) == nil
}

// mendService has the service mend the files that it shares with the log, in case the log has found their damage first.
func (n *Node) mendService() error {
	if service, ok := n.config.Service.(interface{ MendFiles() error }); ok && n.dir.IsSuspect() {
		return service.MendFiles()
	}
	return nil
}
