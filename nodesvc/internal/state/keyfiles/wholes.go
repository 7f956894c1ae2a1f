package keyfiles

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// When a round replaces a whole file with what may be half of one, the store lists the whole version as deleted. It lists no other files.
const (
	// Limit (sqlite): the time for which replicas retain the whole version of a file of --files that was replaced during its rewrite.
	wholesKept     = time.Hour
	expiryInterval = time.Minute
)

// Undelete has such versions return, by their names. Requests of the key that are in the service then fail.
func (k *Keeper) Undelete(ctx context.Context, name []byte, versions []string) (err error) {
	if err := k.CheckKey(name); err != nil {
		return err
	}
	key := k.useKey(string(name))
	defer key.release()
	holdErr := k.node.HoldSlot(ctx, name, func(held context.Context) {
		err = k.AroundKeyChange(held, key.slot(), name, func() error {
			return k.dirs.Local.Undelete(key.slot(), name, versions, key.replicateBy(held, new(dirstore.Sender)))
		})
	})
	if holdErr != nil {
		return holdErr
	}
	return err
}

// Expire deletes those whose time is over. It finds them in the store, so also after a failover.
func (k *Keeper) Expire(now time.Time) {
	view := k.node.View()
	if view == nil {
		return
	}
	for number := range view.Table.Bits.Slots() {
		slot := api.Slot(number)
		if _, isServed := k.node.Epoch(slot); !isServed || k.open.Err() != nil {
			continue
		}
		if err := k.expireSlot(slot, now); err != nil {
			k.config.Logger.Debug("cannot expire former versions of files; the next sweep tries again", "slot", slot, "error", err)
		}
	}
}

func (k *Keeper) expireSlot(slot api.Slot, now time.Time) error {
	names, failures := k.config.Store.KeysWithDeletedFiles(slot)
	expiry := dirstore.Expiry{Now: now, Keep: wholesKept}
	if len(names) > 0 && k.node.HasFullDisk(slot) {
		expiry.Keep = 0
	}
	for _, name := range names {
		sum, err := dirstore.SumDeleted(k.config.Store, slot, name)
		if err == nil && expiry.IsDue(sum) {
			key := k.useKey(string(name))
			holdErr := k.node.HoldSlot(k.open, name, func(held context.Context) { err = key.expire(held, expiry) })
			key.release()
			failures = errors.Join(failures, holdErr)
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// expire opens the directory first. Otherwise the store's new version would make the service's next writes look outdated.
func (k *key) expire(held context.Context, expiry dirstore.Expiry) error {
	k.turn.Lock()
	defer k.turn.Unlock()
	err := k.serve(held)
	ctx, cancel := k.keeper.lasting(keyops.WithRequestID(fulldisk.Freeing(held), keyops.ExpiryID))
	defer cancel()
	replicate := func(records [][]byte) error {
		return k.keeper.node.UpdateParts(ctx, []byte(k.name), k.keeper.config.Store.Unstamped(k.slot(), dirstore.Each(records)))
	}
	for hasMore := k.dir != nil; hasMore && err == nil; {
		hasMore, err = k.dir.Expire(expiry, replicate)
		k.keeper.mu.Lock()
		k.notePlaced()
		k.keeper.mu.Unlock()
	}
	return err
}
