package perkey

import (
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

const (
	// The expirer measures the disk every shortInterval. Unless that runs short, it looks for expired files every expiryInterval.
	shortInterval  = time.Second
	expiryInterval = 10 * time.Second
)

// slotDeleted is what a slot's keys had of deleted files after one of its records. So an idle slot costs no reads.
type slotDeleted struct {
	epoch   api.Epoch
	applied ownership.Seq
	sums    map[string]dirstore.DeletedSum // by key
}

// expirer deletes the pages of deleted files when their time is over. It finds them in the store, so also after a failover.
type expirer struct {
	keeper *Keeper
	slots  map[api.Slot]slotDeleted
}

func newExpirer(k *Keeper) expirer { return expirer{keeper: k, slots: make(map[api.Slot]slotDeleted)} }

func (e expirer) run() {
	k := e.keeper
	for last := time.Now(); pace.Sleep(k.life.open, pace.Align(shortInterval)) == nil; {
		k.losses.sweep(k.holder.whileAsleep)
		expiry := dirstore.Expiry{Now: time.Now(), Keep: k.config.KeepDeleted}
		if k.disk.isShort() {
			expiry.Keep = 0
		} else if time.Since(last) < expiryInterval {
			continue
		}
		last = expiry.Now
		e.sweep(expiry)
	}
}

func (e expirer) sweep(expiry dirstore.Expiry) {
	view := e.keeper.config.Node.View()
	if view == nil {
		return
	}
	for number := range view.Table.Bits.Slots() {
		slot := api.Slot(number)
		if err := e.sweepSlot(slot, expiry); err != nil {
			e.keeper.config.Logger.Debug("cannot expire deleted files; the next sweep tries again", "slot", slot, "error", err)
		}
	}
}

func (e expirer) sweepSlot(slot api.Slot, expiry dirstore.Expiry) error {
	epoch, isServed := e.keeper.config.Node.Epoch(slot)
	if !isServed {
		delete(e.slots, slot)
		return nil
	}
	sums, failures := e.sumsOf(slot, epoch)
	if len(sums) > 0 && e.keeper.needsRoom(slot) {
		expiry.Keep = 0
	}
	for key, sum := range sums {
		mayReturn := e.keeper.losses.has(key)
		hasMore := expiry.IsDue(sum) && !mayReturn
		for err := error(nil); hasMore && err == nil && e.keeper.life.open.Err() == nil; {
			hasMore, err = e.expire(slot, []byte(key), expiry)
			failures = errors.Join(failures, err)
		}
	}
	return failures
}

// needsRoom reports whether the deleted files of a slot go at once, because they would keep keys from writing.
func (k *Keeper) needsRoom(slot api.Slot) bool {
	isForLargeKey := k.large.waitForRoom() && k.margins.isTight(slot)
	return isForLargeKey || k.disk.isShort() || k.config.Node.HasFullDisk(slot)
}

func (e expirer) sumsOf(slot api.Slot, epoch api.Epoch) (map[string]dirstore.DeletedSum, error) {
	store := e.keeper.config.Store
	applied, err := store.Applied(slot)
	if err != nil {
		return nil, err
	}
	if known := e.slots[slot]; known.epoch == epoch && known.applied == applied {
		return known.sums, nil
	}
	keys, err := store.KeysWithDeletedFiles(slot)
	if err != nil {
		return nil, err
	}
	sums := make(map[string]dirstore.DeletedSum, len(keys))
	for _, key := range keys {
		sums[string(key)], err = dirstore.SumDeleted(store, slot, key)
		if err != nil {
			return nil, err
		}
	}
	e.slots[slot] = slotDeleted{epoch, applied, sums}
	return sums, nil
}

// expire makes one commit. It neither wakes a key nor stops its program, and leaves a key to the next sweep that is busy otherwise.
func (e expirer) expire(slot api.Slot, key []byte, expiry dirstore.Expiry) (hasMore bool, err error) {
	a := e.keeper.roster.of(key)
	if a != nil {
		return a.files.expireAwake(expiry)
	}
	err = e.keeper.holder.whileAsleep(slot, key, func(a *activation) error {
		stored, err := e.keeper.dirs.Local.Stored(slot, key)
		if err != nil {
			return err
		}
		defer stored.Close()
		hasMore, err = stored.Expire(expiry, a.replicateExpiry)
		return err
	})
	return hasMore, err
}

func (c *cutter) expireAwake(expiry dirstore.Expiry) (hasMore bool, err error) {
	if !chans.IsClosed(c.activation.ready) {
		return false, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed || c.activation.stopping.Err() != nil {
		return false, nil
	}
	return c.dir.Expire(expiry, c.activation.replicateExpiry)
}

func (a *activation) replicateExpiry(records [][]byte) error {
	ctx := keyops.WithRequestID(fulldisk.Freeing(a.held), keyops.ExpiryID)
	return a.config.Node.UpdateParts(ctx, a.key, a.config.Store.Unstamped(a.slot, dirstore.Each(records)))
}
