package perkey

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
)

// Condition returns the state of an existing key's program, and the reason if that is a bad one. It does not wake the key.
func (k *Keeper) Condition(key []byte) (state api.ProgramState, reason string) {
	if reason, hasFailed := k.failedStarts.reasonOf(key); hasFailed {
		return api.ProgramFailing, reason
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if b := k.backoffs[string(key)]; time.Now().Before(b.until) {
		return api.ProgramFailing, b.problem().Detail
	}
	a := k.activations[string(key)]
	if a == nil || !a.serves || a.alive == nil {
		return api.ProgramAsleep, ""
	}
	if chans.IsClosed(a.ready) && a.stalls.Unresponsive() > 0 {
		return api.ProgramUnresponsive, "its requests time out, and its program sends nothing"
	}
	return api.ProgramAwake, ""
}

func (f *failedStarts) reasonOf(key []byte) (reason string, hasFailed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start, hasFailed := f.byKey[string(key)]
	return start.reason, hasFailed
}
