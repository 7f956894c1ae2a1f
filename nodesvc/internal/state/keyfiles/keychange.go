package keyfiles

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
)

const reasonReplaced = "it was written while its key was deleted, or replaced by a copy"

// CheckKey returns a problem if a key cannot have a directory.
func (k *Keeper) CheckKey(name []byte) error { return k.config.Pattern.check(string(name)) }

// AroundKeyChange calls replace, which replaces or deletes all of a key in the store, and then makes the key's directory equal to that.
// The service's last writes are replicated before. The caller holds the slot, and keeps the key's requests out. replace must not return
// while a record of it may still be applied.
func (k *Keeper) AroundKeyChange(held context.Context, slot api.Slot, name []byte, replace func() error) error {
	if k.CheckKey(name) != nil {
		return replace() // the key has no directory
	}
	key := k.useKey(string(name))
	defer key.release()
	key.turn.Lock()
	defer key.turn.Unlock()
	if err := key.serve(held); err != nil && api.CodeOf(err) != api.CodeStateUnusable { // such writes are set aside
		return api.NewProblem(api.CodeServiceUnhealthy, "nothing was changed, because the key's last writes are not replicated: %v", err)
	}
	before, err := k.config.Store.DirectoryVersion(slot, name)
	if err != nil {
		return err
	}
	err = replace()
	if after, _ := k.config.Store.DirectoryVersion(slot, name); after != before || err == nil { // after an error the node stops
		k.lastDeleted.forgetKey(name)
		key.placeAfterChange(held, after != 0)
	}
	return err
}

// placeAfterChange leaves errors to later rounds. No request finds the former files meanwhile.
func (k *key) placeAfterChange(held context.Context, exists bool) {
	err := k.clean(reasonReplaced)
	if err == nil && exists {
		err = k.admit(held)
	}
	if err != nil {
		k.keeper.config.Logger.Warn("cannot put the files of a key in place after it was copied or deleted; trying again", "path", k.path, "error", err)
		k.keeper.mu.Lock()
		defer k.keeper.mu.Unlock()
		k.change.add(change{since: time.Now()})
		return
	}
	for path := filepath.Dir(k.path); !exists && path != k.keeper.config.Pattern.root && os.Remove(path) == nil; {
		path = filepath.Dir(path)
	}
}
