package controlplane

import (
	"context"
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/liveness"
)

const (
	largeKeysInterval = time.Second
	// largeKeyMemory is for how long after a node has last named a key its incidents count as the same one.
	largeKeyMemory = time.Hour
)

// largeKeyHistory is what this leader has put into the history about keys that are too large. A new leader records each once more.
type largeKeyHistory struct {
	looked time.Time
	byKey  map[string]recordedKey
}

type recordedKey struct {
	worst api.SizeState
	named time.Time // last
}

// recordLargeKeys adds a change, and so an event, when a node first names a key for its size, and when the key's state gets worse.
// It adds one in a round at most, so that tenants cannot keep the leader from its other tasks.
func (l *leader) recordLargeKeys(ctx context.Context, now time.Time) {
	history, state := &l.largeKeys, l.local.State()
	if now.Sub(history.looked) < largeKeysInterval {
		return
	}
	history.looked = now
	key, isNews := history.next(l.namedLargeKeys(state, now), now)
	if isNews && l.proposer.proposeTask(ctx, recordOfLargeKey(key)) {
		history.add(key, now)
	}
}

func (l *leader) namedLargeKeys(state *fsm.State, now time.Time) (keys []api.LargeKey) {
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		for _, node := range state.Nodes.List() {
			_, load, _ := nodes.LastBeat(node.Registration.ID, now)
			if node.Status != api.NodeDown && load != nil && load.Programs != nil && load.Programs.Large != nil {
				keys = append(keys, load.Programs.Large.Examples...)
			}
		}
	})
	return keys
}

// next returns one of the named keys that the history lacks.
func (h *largeKeyHistory) next(named []api.LargeKey, now time.Time) (next api.LargeKey, isNews bool) {
	if h.byKey == nil {
		h.byKey = make(map[string]recordedKey)
	}
	maps.DeleteFunc(h.byKey, func(_ string, known recordedKey) bool { return now.Sub(known.named) > largeKeyMemory })
	for _, key := range named {
		known, isKnown := h.byKey[key.Key]
		if isKnown {
			h.byKey[key.Key] = recordedKey{known.worst, now}
		}
		if !isNews && key.State.Severity() > known.worst.Severity() {
			next, isNews = key, true
		}
	}
	return next, isNews
}

func (h *largeKeyHistory) add(key api.LargeKey, now time.Time) {
	h.byKey[key.Key] = recordedKey{key.State, now}
}

// recordOfLargeKey names no file: all readers see the result, and it outlasts an erasure of the key.
func recordOfLargeKey(key api.LargeKey) history.RecordKeyChange {
	return history.RecordKeyChange{Cause: "key too large", Keys: key.Key, Result: "it " + key.State.Describe() + "; stead doctor says what helps"}
}
