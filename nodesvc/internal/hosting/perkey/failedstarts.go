package perkey

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api"
)

// failedStartsMax is how many keys failedStarts has.
const failedStartsMax = 10_000

// failedStarts has the keys whose last start on this node has failed.
type failedStarts struct {
	mu    sync.Mutex
	byKey map[string]failedStart
}

type failedStart struct {
	slot   api.Slot
	reason string
}

func (f *failedStarts) add(slot api.Slot, key []byte, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, isKnown := f.byKey[string(key)]; isKnown || len(f.byKey) < failedStartsMax {
		f.byKey[string(key)] = failedStart{slot, strings.Clone(reason[:min(len(reason), api.FileTextMax)])}
	}
}

func (f *failedStarts) forget(_ api.Slot, key []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byKey, string(key))
}

// report returns nil if no key has failed. It forgets the slots that the node no longer serves, whose keys may start elsewhere.
func (f *failedStarts) report(owns func(api.Slot) bool) *api.FailedKeys {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byKey, func(_ string, start failedStart) bool { return !owns(start.slot) })
	if len(f.byKey) == 0 {
		return nil
	}
	report := &api.FailedKeys{Count: len(f.byKey)}
	for _, key := range slices.Sorted(maps.Keys(f.byKey))[:min(report.Count, api.FailedKeysNamed)] {
		report.Examples = append(report.Examples, api.FailedKey{Key: api.EncodeKey([]byte(key)), Reason: f.byKey[key].reason})
	}
	return report
}

func (f *failedStarts) reasonOf(key []byte) (reason string, hasFailed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start, hasFailed := f.byKey[string(key)]
	return start.reason, hasFailed
}
