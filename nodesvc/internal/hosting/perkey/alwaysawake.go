package perkey

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// wakeInterval is the time between two looks for keys that are always awake, and have no program.
const wakeInterval = time.Second

// waker starts the programs of keys that are always awake.
type waker struct {
	keeper   *Keeper
	slots    map[api.Slot]wakeList // that the node serves
	changed  sync.Map              // has the slots in which settings have changed
	isWarned bool                  // that there is no room
}

// wakeList has those keys of a slot.
type wakeList struct {
	epoch api.Epoch
	keys  [][]byte
}

func newWaker(k *Keeper) *waker {
	w := &waker{keeper: k}
	k.config.Store.OnValue(func(c keystate.ValueChange) {
		if !keystate.IsModeKey(c.Key) && !annexkey.Is(c.Key) {
			w.changed.Store(c.Slot, true)
		}
	})
	k.config.Store.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil {
			w.changed.Store(name.Slot, true)
		}
	})
	return w
}

func (w *waker) run() {
	for pace.Sleep(w.keeper.life.open, pace.Align(wakeInterval)) == nil && !chans.IsClosed(w.keeper.config.Leaving) {
		if w.keeper.config.Node.Restrictions.Programs().Revision > 0 {
			w.list()
			w.wakeAll()
		}
	}
}

// list reads the slots that have arrived or changed.
func (w *waker) list() {
	before := w.slots
	w.slots = make(map[api.Slot]wakeList, len(before))
	for _, info := range w.keeper.config.Node.Slots() {
		if _, hasChanged := w.changed.LoadAndDelete(info.Slot); !hasChanged && before[info.Slot].epoch == info.Epoch {
			w.slots[info.Slot] = before[info.Slot]
			continue
		}
		keys, err := w.keeper.config.Releases.Wakeful(info.Slot)
		w.slots[info.Slot] = wakeList{info.Epoch, keys}
		if err != nil {
			w.keeper.config.Logger.Error("cannot find all keys that are always awake", "slot", info.Slot, "error", err)
		}
	}
}

func (w *waker) wakeAll() {
	left := w.keeper.roster.wakeAll(w.slots, w.keeper.large.wasJustKilled)
	if left > 0 && !w.isWarned {
		w.keeper.config.Logger.Warn("keys that should be always awake sleep: they get only four fifths of --awake-max", "count", left)
	}
	w.isWarned = left > 0
}

// wakeAll wakes those of some keys that are free and need not wait, to stay awake. It returns for how many there is no room.
func (r *roster) wakeAll(slots map[api.Slot]wakeList, mustWait func(key []byte) bool) (left int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	room := r.roomToStay()
	for slot, list := range slots {
		for _, key := range list.keys {
			if !r.isFree(key) || mustWait(key) {
				continue
			}
			if room <= 0 {
				left++
				continue
			}
			a, err := r.wake(key, slot, wakeup{reason: "because the key is always awake"})
			if err == nil { // otherwise the key is suspended, or backs off
				a.entry.staysAwake = true
				room--
			}
		}
	}
	return left
}
