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

// noteFailedStart has the doctor name the key until it starts, is deleted, or leaves the node.
func (a *activation) noteFailedStart(cause error) {
	reason := cause.Error()
	if line := a.program.LastOutput(1); line != "" {
		reason += "; its last output: " + line
	}
	f := a.keeper.failedStarts
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, isKnown := f.byKey[string(a.key)]; isKnown || len(f.byKey) < failedStartsMax {
		f.byKey[string(a.key)] = failedStart{a.slot, strings.Clone(reason[:min(len(reason), api.FileTextMax)])}
	}
}

// cannotLaunch returns the error of a start that has ended before the program ran. It notes those that another attempt will meet too.
func (a *activation) cannotLaunch(err error) error {
	if code := api.CodeOf(err); a.stopping.Err() == nil && (code == api.CodeStateUnusable || code == api.CodeServiceUnhealthy) {
		a.noteFailedStart(err)
	}
	return err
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
	if maps.DeleteFunc(f.byKey, func(_ string, start failedStart) bool { return !owns(start.slot) }); len(f.byKey) == 0 {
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
