package perkey

import (
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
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

// wake gives a sleeping key a life that runs its program. The Keeper is locked.
func (k *Keeper) wake(key []byte, slot api.Slot, mayCreate bool) (*life, error) {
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
	l, err := k.begin(key, slot, func(l *life) error {
		if leaving != nil {
			<-leaving.ended
		}
		return holding(func(l *life) error { return l.serve(mayCreate) })(l)
	})
	if err == nil {
		l.serves = true
	}
	return l, err
}

// makeRoom returns the life that has to end before another program may start, or nil. The Keeper is locked.
func (k *Keeper) makeRoom() (*life, error) {
	var awake []*life
	for _, l := range k.lives {
		if l.serves && !l.hasSuccessor {
			awake = append(awake, l)
		}
	}
	lacksMemory := k.config.MemoryMax > 0 && k.memoryOfAll > k.config.MemoryMax
	if len(awake) < k.config.AwakeMax && !lacksMemory || len(awake) == 0 {
		return nil, nil
	}
	i := slices.IndexFunc(awake, func(l *life) bool { return l.stopping.Err() != nil })
	if i < 0 {
		if awake = idleFirst(awake); len(awake) == 0 {
			return nil, api.NewProblem(api.CodeOverloaded, "the node runs as many programs as --awake-max and --memory-max allow, and none is idle")
		}
		i = 0
	}
	awake[i].stop()
	awake[i].hasSuccessor = true
	return awake[i], nil
}

// idleFirst returns those lives that are idle, the one that was used longest ago first. The Keeper is locked.
func idleFirst(lives []*life) []*life {
	lives = slices.DeleteFunc(lives, func(l *life) bool { return l.idleTime() < idleMin })
	slices.SortFunc(lives, func(a, b *life) int { return a.lastUsed.Compare(b.lastUsed) })
	return lives
}

// backoff is why a key's program is not started for a while.
type backoff struct {
	crashes  int // in a row
	until    time.Time
	cause    error
	revision uint64 // of the releases; another one may have the remedy
}

func (b backoff) problem() *api.Problem {
	if errors.As(b.cause, new(*keydir.Refusal)) {
		return problemOf(b.cause)
	}
	reason := "the node's log says why"
	if excess := excessIn(b.cause); excess != nil {
		reason = excess.Error()
	}
	return api.NewProblem(api.CodeKeySuspended, "the key's program has failed, and is started again in %v; %s",
		max(time.Until(b.until), time.Second).Round(time.Second), reason).WithNext("to try at once: stead keys restart KEY")
}

// crashed has the key back off, and returns the error for its requests. ranFor is 0 if the program has not become ready.
func (l *life) crashed(cause error, ranFor time.Duration) error {
	l.crashes.Add(1)
	l.recent.addCrash(l.slot, l.key)
	l.mu.Lock()
	b := backoff{crashes: l.backoffs[string(l.key)].crashes + 1}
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
	b.until, b.cause, b.revision = time.Now().Add(wait), cause, l.config.Node.Programs().Revision
	l.backoffs[string(l.key)] = b
	l.mu.Unlock()
	l.config.Logger.Warn("a key's program has failed", "key", string(l.key), "reason", cause, "output", l.lastOutput(linesRepeated), "next_start_in", wait,
		"remedy", "remove the cause; stead keys restart lets it start at once")
	return b.problem()
}

// forgive forgets the crashes of a key whose program has run well.
func (l *life) forgive(ranFor time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ranFor > min(soundAfter, l.config.Idle) {
		delete(l.backoffs, string(l.key))
	}
}
