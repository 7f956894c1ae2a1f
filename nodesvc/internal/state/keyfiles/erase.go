package keyfiles

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

var errArrived = errors.New("the slot has just arrived")

// Erase makes the directory of a key that was deleted equal to the store, or removes it if another node serves the key.
func (k *Keeper) Erase(ctx context.Context, slot api.Slot, name []byte) (err error) {
	if k.config.Pattern.check(string(name)) != nil {
		return nil // the key can have no files
	}
	defer k.lastDeleted.forgetKey(name)
	key := k.useKey(string(name))
	defer key.release()
	if _, err := os.Lstat(key.path); errors.Is(err, fs.ErrNotExist) || key.isOtherFile() {
		return nil
	}
	refusal := k.node.HoldSlot(ctx, name, func(held context.Context) {
		key.turn.Lock()
		defer key.turn.Unlock()
		if err = key.admit(held); err == nil {
			err = key.serve(held)
		}
	})
	if api.CodeOf(refusal) != api.CodeNotOwner {
		return errors.Join(refusal, err)
	}
	key.turn.Lock()
	defer key.turn.Unlock()
	if k.node.Owns(slot) {
		return errArrived
	}
	key.closeDir()
	return key.place(func() error { return k.dirs.Erase(slot, name) })
}

// Owner says which of the files that were set aside are from a key's directory.
func (k *Keeper) Owner(slot api.Slot, name []byte) filewarnings.Owner {
	if k.config.Pattern.check(string(name)) != nil {
		return filewarnings.Owner{}
	}
	return k.dirs.Local.Owner(slot, name)
}
