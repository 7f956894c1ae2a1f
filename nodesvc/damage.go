package nodesvc

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// damagedName is a file in the directory of the log. It says that a process has found damage.
const damagedName = "damaged"

// ErrDamaged is wrapped by an error of a [Service] whose files do not have the bytes that it has written.
var ErrDamaged = sticky.ErrDamaged

// IsDamaged reports whether a node cannot be opened, or has failed, because files in its data directory are damaged. Unless
// [MayRepair] is true, it then needs a new directory.
func IsDamaged(err error) bool { return slotlog.IsDamaged(err) }

// ReportDamage tells the control plane if err, with which a node or its service could not be opened, is due to damage. Other nodes
// then copy its slots at once. A node that has registered does that itself. ReportDamage takes a second at most, and only logs failures.
// It does nothing if [MayRepair] is true.
func ReportDamage(config Config, err error) {
	if !IsDamaged(err) || MayRepair(config, err) {
		return
	}
	logger := config.logger()
	if failure := reportDamage(config, logger, err); failure != nil {
		logger.Warn("cannot tell the control plane of the damage", "error", failure)
	}
}

// reportDamage sends a heartbeat without a session, if the control plane knows the node with this store.
func reportDamage(config Config, logger *slog.Logger, damage error) error {
	own, err := readIdentity(filepath.Join(config.DataDir, identityName), config.ID)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveCallTimeout)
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

// findDamage returns the error of a part of the node that has found damage, or nil.
func findDamage(slots *nodeSlots, life *lifecycle) error {
	parts := []any{life.failure, slots.service}
	if opened := slots.opened.Load(); opened != nil {
		parts = append(parts, opened.log, opened.engine)
		if opened.alarms != nil {
			parts = append(parts, opened.alarms.Store)
		}
	}
	for _, part := range parts {
		if failing, ok := part.(interface{ Err() error }); ok && IsDamaged(failing.Err()) {
			return failing.Err()
		}
	}
	return nil
}

// verifyAfterDamage reads all files if the last process has found damage. Otherwise a node that could not repair it would take its slots
// back, and fail again at some later read.
func verifyAfterDamage(ctx context.Context, dir *dataDir, slots checkedEngine, logger *slog.Logger) error {
	if !dir.isSuspect() {
		return nil
	}
	path := dir.besideLog(damagedName)
	logger.Warn("the last process has found damage; reading all files before the node registers", "see", path)
	if err := slots.VerifyFiles(ctx, 0, 1, replication.Urgent); err != nil {
		return fmt.Errorf("cannot verify the files, which %s asks for: %w", path, err)
	}
	return os.Remove(path)
}

// isSuspect reports whether the last process has found damage.
func (d *dataDir) isSuspect() bool {
	_, err := os.Stat(d.besideLog(damagedName))
	return err == nil
}

// besideLog returns the path of a file in the directory of the log, or "" if the store is in memory.
func (d *dataDir) besideLog(name string) string {
	if d.path == "" {
		return ""
	}
	return filepath.Join(d.file(logName), name)
}
