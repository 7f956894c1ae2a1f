package perkey

import (
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

// wake gives a sleeping key an activation that runs its program. The Keeper is locked.
func (k *Keeper) wake(key []byte, slot api.Slot, mayCreate bool, reason string) (*activation, error) {
	if problem := k.config.Node.CheckSuspended(key); problem != nil { // since the guard has looked
		return nil, problem
	}
	if b := k.backoffs[string(key)]; time.Now().Before(b.until) && b.revision == k.config.Node.Programs().Revision {
		return nil, b.problem()
	}
	leaving, err := k.makeRoom()
	if err != nil {
		return nil, err
	}
	a, err := k.begin(key, slot, func(a *activation) error {
		if leaving != nil {
			<-leaving.ended
		}
		return recorded(false, func(a *activation) error { return a.serve(mayCreate, reason) })(a)
	})
	if err == nil {
		a.serves = true
	}
	return a, err
}

// makeRoom returns the activation that has to end before another program may start, or nil. The Keeper is locked.
func (k *Keeper) makeRoom() (*activation, error) {
	var awake []*activation
	for _, a := range k.activations {
		if a.serves && !a.hasSuccessor {
			awake = append(awake, a)
		}
	}
	lacksMemory := k.config.MemoryMax > 0 && k.memoryOfAll > k.config.MemoryMax
	if !decide.NeedsRoom(len(awake), k.config.AwakeMax, lacksMemory) {
		return nil, nil
	}
	i, isFound := decide.WhoMakesRoom(describe(awake))
	if !isFound {
		return nil, api.NewProblem(api.CodeOverloaded, "the node runs as many programs as --awake-max and --memory-max allow, and none is idle")
	}
	awake[i].stopFor("it was idle, and another key needs the room")
	awake[i].hasSuccessor = true
	return awake[i], nil
}

// describe returns what decides which of some activations make room. The Keeper is locked.
func describe(activations []*activation) []decide.Program {
	programs := make([]decide.Program, len(activations))
	for i, a := range activations {
		programs[i] = decide.Program{IsStopping: a.stopping.Err() != nil, Idle: a.idleTime(), LastUsed: a.lastUsed, Memory: a.memory}
	}
	return programs
}

// backoff is why a key's program is not started for a while.
type backoff struct {
	crashes  int // in a row
	until    time.Time
	cause    error
	revision uint64 // of the releases; another one may have the remedy
}

func (b backoff) problem() *api.Problem {
	if errors.As(b.cause, new(*site.Refusal)) {
		return problemOf(b.cause)
	}
	reason := "the key's log says why"
	if excess := excessIn(b.cause); excess != nil {
		reason = excess.Error()
	}
	return api.NewProblem(api.CodeKeySuspended, "the key's program has failed, and is started again in %v; %s",
		max(time.Until(b.until), time.Second).Round(time.Second), reason).WithNext("to try at once: stead keys restart KEY")
}

// crashed has the key back off, and returns the error for its requests. ranFor is 0 if the program has not become ready.
func (a *activation) crashed(cause error, ranFor time.Duration) error {
	a.keeper.crashes.Add(1)
	a.crash = cause
	if a.keeper.recent.addCrash(a.slot, a.key); ranFor == 0 {
		a.noteFailedStart(cause)
	}
	a.keeper.mu.Lock()
	crashes, wait := decide.AfterCrash(a.keeper.backoffs[string(a.key)].crashes, ranFor)
	b := backoff{crashes: crashes, until: time.Now().Add(wait), cause: cause, revision: a.config.Node.Programs().Revision}
	a.keeper.backoffs[string(a.key)] = b
	a.keeper.mu.Unlock()
	a.config.Logger.Warn("a key's program has failed", "key", string(a.key), "reason", cause, "output", a.program.LastOutput(linesRepeated), "next_start_in", wait,
		"remedy", "remove the cause; stead keys restart lets it start at once")
	return b.problem()
}

// forgive forgets the crashes of a key whose program has run well.
func (a *activation) forgive(ranFor time.Duration) {
	a.keeper.mu.Lock()
	defer a.keeper.mu.Unlock()
	if decide.IsForgiven(ranFor, a.config.Idle) {
		delete(a.keeper.backoffs, string(a.key))
	}
}
