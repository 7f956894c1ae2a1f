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
	shared *shared
	roster *roster
}

// Files implements audit.Keeper.
func (a audited) Files(slot api.Slot) ([]audit.File, error) { return a.shared.dirs.Files(slot) }

// Audit implements audit.Keeper.
func (a audited) Audit(held context.Context, name keystate.Name) error {
	key := a.roster.use(string(name.Key))
	defer key.release()
	key.turn.Lock()
	defer key.turn.Unlock()
	if key.dir.open == nil || key.dir.open.Check() != nil {
		if err := key.serve(held); err != nil {
			return err
		}
	}
	dir := key.dir.open
	if dir == nil {
		a.shared.audits.Forget(name)
		return nil
	}
	_, err := dir.Audit(func() error {
		if err := key.serve(held); err != nil || key.dir.open == dir {
			return err
		}
		return audit.ErrLater // the round has opened another directory
	}, true)
	if difference, differs := errors.AsType[*audit.Difference](err); differs {
		return key.dir.clean(difference.Error())
	}
	return err
}
