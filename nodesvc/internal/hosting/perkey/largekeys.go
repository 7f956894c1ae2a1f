package perkey

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// largeKeysMax is how many keys largeKeys has.
const largeKeysMax = 10_000

// largeKeys has the keys that are too large for a disk or for their limits, or nearly so. The sizeWatch describes them, and takes them out.
type largeKeys struct {
	mu    sync.Mutex
	byKey map[string]*largeKey
}

// incident is what the size of a key has led to.
type incident struct {
	state  api.SizeState
	cause  api.SizeCause
	reason string
	// isLasting says that the key's size alone has led to it. Other incidents are single writes, and are reported for incidentSpan.
	isLasting bool
}

type largeKey struct {
	incident
	slot    api.Slot
	at      time.Time // of the incident
	ceiling ceiling

	shown      api.LargeKey // zero: the watch has not described it yet
	shownAt    time.Time
	limits     api.Limits    // of the key then
	isAtMargin bool          // then, or near it
	logged     api.SizeState // the worst one that the key's log has
}

// note records an incident, unless a write has just led to one that says more.
func (l *largeKeys) note(slot api.Slot, key []byte, next incident) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.entry(slot, key)
	if !known.isRecentWrite() || next.state.Severity() >= known.state.Severity() {
		known.incident, known.at = next, time.Now()
	}
}

func (k *largeKey) isRecentWrite() bool { return !k.isLasting && time.Since(k.at) < incidentSpan }

// entry returns that of a key, which may be new. Beyond largeKeysMax, a new one is not kept. The list is locked.
func (l *largeKeys) entry(slot api.Slot, key []byte) *largeKey {
	known := l.byKey[string(key)]
	if known == nil {
		known = &largeKey{slot: slot}
	}
	if len(l.byKey) < largeKeysMax {
		l.byKey[string(key)] = known
	}
	return known
}

// lowerCeiling gives a key the ceiling of an excess, unless it has a lower one. It returns the size that holds.
func (l *largeKeys) lowerCeiling(slot api.Slot, key []byte, found *excess) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.entry(slot, key)
	if known.state == "" {
		known.incident, known.at = incident{state: api.SizeRefused, cause: found.cause, reason: found.reason}, time.Now()
	}
	if old := known.ceiling; old.size == 0 || old.isInodes != found.ceiling.isInodes || old.size > found.ceiling.size {
		known.ceiling = found.ceiling
	}
	return known.ceiling.size
}

func (l *largeKeys) liftCeiling(key []byte) {
	l.change(string(key), func(known *largeKey) { known.ceiling = ceiling{} })
}

func (l *largeKeys) hasCeiling(key []byte) (has bool) {
	l.change(string(key), func(known *largeKey) { has = known.ceiling.size > 0 })
	return has
}

// change calls do with the lock if the list has a key.
func (l *largeKeys) change(key string, do func(*largeKey)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.byKey[key]; known != nil {
		do(known)
	}
}

func (l *largeKeys) forget(key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byKey, string(key))
}

// all returns a copy of the list.
func (l *largeKeys) all() map[string]largeKey {
	l.mu.Lock()
	defer l.mu.Unlock()
	copied := make(map[string]largeKey, len(l.byKey))
	for key, known := range l.byKey {
		copied[key] = *known
	}
	return copied
}

// waitForRoom reports whether some key is near its margin by its size alone. A single request, which any visitor can send, does not count.
func (l *largeKeys) waitForRoom() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for known := range maps.Values(l.byKey) {
		if known.isAtMargin {
			return true
		}
	}
	return false
}

// wasJustKilled reports whether a key's program was killed for its size within incidentSpan.
func (l *largeKeys) wasJustKilled(key []byte) (was bool) {
	l.change(string(key), func(known *largeKey) { was = known.state == api.SizeKilled && known.isRecentWrite() })
	return was
}

// report returns nil if no key is described.
func (l *largeKeys) report() *api.LargeKeys {
	var keys []api.LargeKey
	for _, known := range l.all() {
		if known.shown.Key != "" {
			keys = append(keys, known.shown)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.SortFunc(keys, func(a, b api.LargeKey) int {
		return cmp.Or(b.State.Severity()-a.State.Severity(), cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Key, b.Key))
	})
	return &api.LargeKeys{Count: len(keys), Examples: keys[:min(len(keys), api.FailedKeysNamed)]}
}

// TooLarge describes a key that is too large, or nearly so. Otherwise it returns nil.
func (k *Keeper) TooLarge(key []byte) (shown *api.LargeKey) {
	k.large.change(string(key), func(known *largeKey) {
		if known.shown.Key != "" {
			shown = new(known.shown)
		}
	})
	return shown
}
