package perkey

import (
	"errors"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

// storeLastCopies brings back the keys of a slot that no request has brought back yet. It reports whether none is left.
func (k *Keeper) storeLastCopies(slot api.Slot) (isDone bool) {
	keys, err := k.dirs.Keys(slot)
	for _, key := range keys {
		if k.dirs.IsLastCopy(slot, key) {
			err = errors.Join(err, k.whileAsleep(slot, key, holding((*activation).storeLastCopy)))
		}
	}
	return err == nil
}

// storeLastCopy replicates the key's directory if the store has lost it by damage. It comes before all other work on the key, so that no
// command takes the key for a new one. After an error the files stay, or are set aside if they can never be replicated.
func (a *activation) storeLastCopy() (err error) {
	if !a.keeper.dirs.IsLastCopy(a.slot, a.key) {
		return nil
	}
	defer func() { a.dir = nil }()
	if a.dir, err = a.keeper.dirs.OpenLastCopy(a.slot, a.key); err != nil {
		return problemOf(err)
	}
	err = a.cutWith(a.held, keydir.Cut{Value: a.lostSettings()}).err
	if err == nil {
		a.dir.Sleep()
		a.config.Logger.Warn("the store had lost a key, which continues with the files that its program has left", "key", string(a.key))
		return nil
	}
	a.dir.Close()
	a.config.Logger.Error("cannot store the last copy of a key's files", "key", string(a.key), "error", err)
	if errors.As(err, new(*site.Refusal)) {
		return a.keeper.dirs.Remove(a.slot, a.key, place.Leftovers{})
	}
	return problemOf(err)
}

// lostSettings returns the settings for a key whose own are lost, or nil. They have the life of its directory, so the key keeps its hosts.
func (a *activation) lostSettings() []byte {
	settings := keysettings.Settings{Program: a.config.Node.Programs().Default()}
	if life := a.keeper.dirs.LifeAt(a.keeper.dirs.BaseOf(a.slot, a.key)); life != api.LifeUnnamed {
		settings.Life = life
	}
	isEmpty := settings.Program == "" && settings.Life == ""
	if _, err := a.config.Store.Value(a.slot, a.key); !errors.Is(err, fs.ErrNotExist) || isEmpty {
		return nil
	}
	return settings.Encode(a.key)
}
