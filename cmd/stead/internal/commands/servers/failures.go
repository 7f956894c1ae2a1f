package servers

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// afterDamage returns a repairError if a node that was not told to stop repairs the damage at its next start. Otherwise it tells the
// control plane of any damage.
func afterDamage(ctx context.Context, config nodesvc.Config, err error) error {
	if !nodesvc.MayRepair(config, err) {
		nodesvc.ReportDamage(config, err)
		return err
	}
	if ctx.Err() != nil {
		return errors.New(err.Error()) // neither final nor a reason to start again
	}
	return exit.AsRepair(err)
}

// markFinal returns a finalError if the cluster has removed a server or is for another service, or if the server's directory is
// damaged, or its trial has failed. Everything else may pass, or can be corrected while the server is restarted again and again: an address that
// is missing, a file, a setting.
func markFinal(err error) error {
	switch api.CodeOf(err) {
	case api.CodeNodeRemoved, api.CodeNotAMember, api.CodeServiceMismatch, api.CodeStorageFailed:
		return exit.AsFinal(err)
	}
	if errors.Is(err, controlplane.ErrRecovered) || errors.Is(err, sidecar.ErrTrial) {
		return exit.AsFinal(err)
	}
	if nodesvc.IsDamaged(err) {
		return exit.AsFinal(exit.WithAdvice(fmt.Errorf("the data directory is damaged: %w", err), exit.DamagedNodeAdvice))
	}
	return err
}
