package sqlite

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
)

const (
	// changeInterval is the time between two looks for changes that no response waits for.
	changeInterval = 200 * time.Millisecond
	// answerWait is for how long a change is left to a request for its key that is in the service.
	answerWait = 600 * time.Millisecond
	// roundsMax is how many rounds run in the background at a time.
	roundsMax = 32
)

// change stands for the events of a key's files since its last round.
type change struct {
	began     time.Time
	last      uint64          // the clock of its last event
	lastWrite uint64          // and of the last one that was a write
	done      chan struct{}   // closed when a round has worked on it
	also      []chan struct{} // of earlier changes that it includes
	late      chan struct{}   // see joinRound; nil: no response has joined its round

	hasWrites   bool
	wasTried    bool // a round has left it to a later one
	isUnclaimed bool // no request for the key was waiting for its response at one of the events
	isAwaited   bool // none but safe ones were, so every response of another key waits for it
	hadVisits   bool // there were requests at a write
	isCrossing  bool // and none for the key
	isCrowded   bool // there were requests for several keys at a write
	writes      crosswrites.Writes
}

// noteChange records an event. The Replicator is locked.
func (k *keyFiles) noteChange(isWrite bool, writes crosswrites.Writes) {
	r := k.replicator
	r.clock++
	c := change{last: r.clock, hasWrites: isWrite, isUnclaimed: k.answering == 0, isAwaited: k.changing == 0, writes: writes}
	if isWrite {
		c.lastWrite = r.clock
		c.hadVisits, c.isCrowded = len(r.visited) > 0, len(r.visited) > 1
		c.isCrossing = c.hadVisits && len(k.visits) == 0
	}
	k.queueChange(&c)
}

// queueChange adds a change to those that the next round works on. The Replicator is locked.
func (k *keyFiles) queueChange(more *change) {
	c := k.change
	if c == nil {
		c = &change{began: time.Now(), done: make(chan struct{})}
		k.change, k.replicator.changed[k] = c, struct{}{}
	}
	c.last, c.lastWrite, c.wasTried = max(c.last, more.last), max(c.lastWrite, more.lastWrite), false
	c.hasWrites, c.isUnclaimed, c.hadVisits = c.hasWrites || more.hasWrites, c.isUnclaimed || more.isUnclaimed, c.hadVisits || more.hadVisits
	c.isAwaited, c.isCrossing, c.isCrowded = c.isAwaited || more.isAwaited, c.isCrossing || more.isCrossing, c.isCrowded || more.isCrowded
	c.writes.Add(more.writes)
}

// takeChange begins a round. The caller has the turn, and calls endChange.
func (k *keyFiles) takeChange() *change {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.runningChange, k.change = k.change, nil; k.runningChange == nil {
		k.runningChange = &change{began: time.Now(), done: make(chan struct{})}
	}
	return k.runningChange
}

// endChange ends a round. If again is set, another one follows.
func (k *keyFiles) endChange(again bool) {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	c := k.runningChange
	if k.runningChange = nil; again {
		isAlone := k.change == nil
		k.queueChange(c)
		k.change.wasTried, k.change.began = isAlone, c.began
	} else if k.change == nil {
		delete(r.changed, k)
	}
	for _, done := range append(c.also, c.done) {
		close(done)
	}
	if c.late != nil && again {
		k.change.also = append(k.change.also, c.late)
		k.startRound()
	} else if c.late != nil {
		close(c.late)
	}
}

// returnChange ends a round that has done nothing. Those who wait for it wait for the next one.
func (k *keyFiles) returnChange() {
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	c := k.runningChange
	k.runningChange = nil
	k.queueChange(c)
	k.change.also = append(append(k.change.also, c.also...), c.done)
	if c.late != nil {
		k.change.also = append(k.change.also, c.late)
	}
}

// lastEvent returns the clock of the key's last event, during a round. A round reads the files as they are, so it also meets the writes
// that came after its beginning. The Replicator is locked.
func (k *keyFiles) lastEvent() uint64 {
	if k.change == nil {
		return k.runningChange.last
	}
	return max(k.runningChange.last, k.change.last)
}

// lastWrites returns the key's writes that are not replicated yet.
func (k *keyFiles) lastWrites() (writes crosswrites.Writes) {
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	for _, c := range []*change{k.runningChange, k.change} {
		if c != nil {
			writes.Add(c.writes)
		}
	}
	return writes
}

// lose fails the requests for other keys that may have made those writes.
func (k *keyFiles) lose(problem *api.Problem) { k.replicator.crossWrites.Lose(k.lastWrites(), problem) }

// startRound has a round run in the background. The Replicator is locked.
func (k *keyFiles) startRound() {
	r := k.replicator
	if k.isRoundStarted || r.isClosed {
		return
	}
	k.isRoundStarted = true
	k.users++
	r.running.Go(func() {
		r.backgroundRounds <- struct{}{}
		defer func() { <-r.backgroundRounds }()
		defer k.release()
		r.mu.Lock()
		k.isRoundStarted = false
		isNeeded := k.change != nil && !r.isClosed
		r.mu.Unlock()
		if isNeeded {
			k.runRound(r.ctx)
		}
	})
}
