package keyfiles

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// audited is the keys as an audit.Keeper.
type audited struct {
	keeper *Keeper
}

// Files implements audit.Keeper.
func (a audited) Files(slot api.Slot) ([]audit.File, error) { return a.keeper.dirs.Files(slot) }

// Audit implements audit.Keeper.
func (a audited) Audit(held context.Context, name keystate.Name) error {
	key := a.keeper.useKey(string(name.Key))
	defer key.release()
	key.turn.Lock()
	defer key.turn.Unlock()
	if key.dir == nil || key.dir.Check() != nil {
		if err := key.serve(held); err != nil {
			return err
		}
	}
	dir := key.dir
	if dir == nil {
		a.keeper.audits.Forget(name)
		return nil
	}
	_, err := dir.Audit(func() error {
		if err := key.serve(held); err != nil || key.dir == dir {
			return err
		}
		return audit.ErrLater // the round has opened another directory
	}, true)
	if difference, differs := errors.AsType[*audit.Difference](err); differs {
		return key.clean(difference.Error())
	}
	return err
}
