package perkey

import (
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// recentMax is of how many keys the counts are kept. Beyond that, any are forgotten.
const recentMax = 1 << 16

// recentCounts has the crashes of keys on this node, and how many lines they have written lately. It outlasts their programs.
type recentCounts struct {
	mu    sync.Mutex
	byKey map[string]*recent
}

// recent is what is kept of one key.
type recent struct {
	slot    api.Slot
	crashes int
	lines   window
	// Failed requests for pages count apart, so that scripts and images do not use up their share of the log.
	failedPages, failedOthers window
	connections               window // that were refused, or have failed
	warned                    subjects
}

// subjectsMax is how many subjects a key is warned of for one release.
const subjectsMax = 16

// subjects are those of which a key was warned.
type subjects struct {
	release api.ChangeID // that has staged it
	sums    []uint32
}

// add reports whether a subject is new for a release.
func (s *subjects) add(release api.ChangeID, subject string) (isNew bool) {
	if s.release != release {
		*s = subjects{release: release}
	}
	sum := crc32.ChecksumIEEE([]byte(subject))
	if len(s.sums) == subjectsMax || slices.Contains(s.sums, sum) {
		return false
	}
	s.sums = append(s.sums, sum)
	return true
}

// window counts events for some time, and then begins again.
type window struct {
	end   time.Time
	count int
}

// add counts an event, and returns its number in the window.
func (w *window) add(length time.Duration) int {
	if now := time.Now(); now.After(w.end) {
		*w = window{end: now.Add(length)}
	}
	w.count++
	return w.count
}

// addLine returns how many lines the key has written in this outputWindow.
func (o *recentCounts) addLine(slot api.Slot, key []byte) (inWindow int) {
	o.change(slot, key, func(r *recent) { inWindow = r.lines.add(outputWindow) })
	return inWindow
}

func (o *recentCounts) addCrash(slot api.Slot, key []byte) {
	o.change(slot, key, func(r *recent) { r.crashes++ })
}

// change changes what is kept of a key, and makes room for it.
func (o *recentCounts) change(slot api.Slot, key []byte, do func(*recent)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byKey[string(key)] == nil {
		for other := range o.byKey {
			if len(o.byKey) < recentMax {
				break
			}
			delete(o.byKey, other)
		}
		o.byKey[string(key)] = &recent{slot: slot}
	}
	do(o.byKey[string(key)])
}

// forgetWith forgets what a store deletes. It does so on all replicas, since each may have served the key.
func (o *recentCounts) forgetWith(store *keystate.Store) {
	store.OnDelete(o.forget)
	store.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil {
			o.forget(name.Slot, nil)
		}
	})
}

// forget forgets a key, or with nil all keys of a slot.
func (o *recentCounts) forget(slot api.Slot, key []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.byKey, string(key))
	if key == nil {
		maps.DeleteFunc(o.byKey, func(_ string, r *recent) bool { return r.slot == slot })
	}
}

func (o *recentCounts) crashesOf(key []byte) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.byKey[string(key)]; r != nil {
		return r.crashes
	}
	return 0
}
