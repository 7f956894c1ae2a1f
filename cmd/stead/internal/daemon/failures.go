package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/timerslack"
	"github.com/stead-io/stead/nodesvc"
)

// Exit ends the process with a code. With exit.CodeRepair it executes the program again instead, if it can: only a new process can open a
// database that has failed.
func Exit(code int) {
	path, err := os.Executable()
	if code == exit.CodeRepair && err == nil {
		_ = timerslack.WithOriginal(func() error { return syscall.Exec(path, os.Args, os.Environ()) })
	}
	os.Exit(code)
}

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

// markFinal returns a finalError if the cluster has removed a server or lacks its service, or if the server's directory is
// damaged, or if err wraps final. Everything else may pass, or can be corrected while the server is restarted again and again: an address that
// is missing, a file, a setting.
func markFinal(err, final error) error {
	switch api.CodeOf(err) {
	case api.CodeNodeRemoved, api.CodeNotAMember, api.CodeServiceMismatch, api.CodeServiceUnknown, api.CodeStorageFailed:
		return exit.AsFinal(err)
	}
	if final != nil && errors.Is(err, final) {
		return exit.AsFinal(err)
	}
	if nodesvc.IsDamaged(err) {
		return exit.AsFinal(exit.WithAdvice(fmt.Errorf("the data directory is damaged: %w", err), exit.DamagedNodeAdvice))
	}
	return err
}
