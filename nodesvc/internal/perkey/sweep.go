package perkey

import (
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keydir"
)

// sweepInterval is the time between two looks for slots that have left. A slot that is gone at two of them loses its directories here.
// Until then, a node that restarts finds them in place.
const sweepInterval = 30 * time.Second

func (k *Keeper) sweep() {
	for gone := map[api.Slot]bool{}; pause(k.open, sweepInterval); {
		k.mu.Lock()
		maps.DeleteFunc(k.backoffs, func(_ string, b backoff) bool { return time.Since(b.until) > backoffMax })
		k.mu.Unlock()
		slots, err := k.dirs.Slots()
		before := gone
		gone = make(map[api.Slot]bool)
		for _, slot := range slots {
			if gone[slot] = k.hasLeft(slot); gone[slot] && before[slot] && err == nil {
				err = k.removeSlot(slot)
			}
		}
		if err != nil {
			k.config.Logger.Warn("cannot remove the directories of keys that other nodes serve", "error", err)
		}
	}
}

// hasLeft reports whether the ring gives a slot to another node.
func (k *Keeper) hasLeft(slot api.Slot) bool {
	node := k.config.Node
	view := node.View()
	if view == nil || int(slot) >= view.Table.Bits.Slots() || node.Owns(slot) {
		return false
	}
	primary, hasPrimary := view.Table.Node(view.Table.Primary(slot))
	return hasPrimary && primary.ID != node.ID()
}

func (k *Keeper) removeSlot(slot api.Slot) error {
	keys, err := k.dirs.Keys(slot)
	for i := 0; err == nil && i < len(keys) && k.hasLeft(slot); i++ {
		var l *life
		k.mu.Lock()
		if k.lives[string(keys[i])] == nil {
			l, _ = k.begin(keys[i], slot, func(l *life) error { return k.dirs.Remove(slot, l.key, keydir.Leftovers{}) })
		}
		k.mu.Unlock()
		if l != nil {
			<-l.ended
			err = l.err
		}
	}
	return err
}
