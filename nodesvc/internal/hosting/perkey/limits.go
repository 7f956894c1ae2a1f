package perkey

import (
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

const (
	// idleMin is how long a program has to be unused before it makes room for another key: the request that has woken it may be on its way back.
	idleMin = 50 * time.Millisecond

	// After a crash, a key's next start waits: not at all the first time, then from backoffMin, and twice as long each time.
	backoffMin = time.Second
	backoffMax = 5 * time.Minute
	// soundAfter is how long a program has to run for its earlier crashes to be forgotten.
	soundAfter = time.Minute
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
	if len(awake) < k.config.AwakeMax && !lacksMemory || len(awake) == 0 {
		return nil, nil
	}
	i := slices.IndexFunc(awake, func(a *activation) bool { return a.stopping.Err() != nil })
	if i < 0 {
		if awake = idleFirst(awake); len(awake) == 0 {
			return nil, api.NewProblem(api.CodeOverloaded, "the node runs as many programs as --awake-max and --memory-max allow, and none is idle")
		}
		i = 0
	}
	awake[i].stopFor("it was idle, and another key needs the room")
	awake[i].hasSuccessor = true
	return awake[i], nil
}

// idleFirst returns those activations that are idle, the one that was used longest ago first. The Keeper is locked.
func idleFirst(activations []*activation) []*activation {
	activations = slices.DeleteFunc(activations, func(a *activation) bool { return a.idleTime() < idleMin })
	slices.SortFunc(activations, func(a, b *activation) int { return a.lastUsed.Compare(b.lastUsed) })
	return activations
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
	b := backoff{crashes: a.keeper.backoffs[string(a.key)].crashes + 1}
	if ranFor > soundAfter {
		b.crashes = 1
	}
	if b.crashes == 1 && ranFor == 0 {
		b.crashes++ // a start that fails at once would be repeated at once
	}
	wait := min(backoffMin<<min(b.crashes, 20)/4, backoffMax)
	if b.crashes == 1 {
		wait = 0
	}
	b.until, b.cause, b.revision = time.Now().Add(wait), cause, a.config.Node.Programs().Revision
	a.keeper.backoffs[string(a.key)] = b
	a.keeper.mu.Unlock()
	a.config.Logger.Warn("a key's program has failed", "key", string(a.key), "reason", cause, "output", a.lastOutput(linesRepeated), "next_start_in", wait,
		"remedy", "remove the cause; stead keys restart lets it start at once")
	return b.problem()
}

// forgive forgets the crashes of a key whose program has run well.
func (a *activation) forgive(ranFor time.Duration) {
	a.keeper.mu.Lock()
	defer a.keeper.mu.Unlock()
	if ranFor > min(soundAfter, a.config.Idle) {
		delete(a.keeper.backoffs, string(a.key))
	}
}
