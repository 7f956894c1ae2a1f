package sqlite

import (
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// changeInterval is the time between two looks for changes that no response waits for.
	changeInterval = 200 * time.Millisecond
	// answerWait is for how long a change is left to a request for its key that is in the service.
	answerWait = 600 * time.Millisecond
	// jobMemory is for how long after a write without requests the next ones count as those of the same job.
	jobMemory = 10 * time.Second
	// roundsMax is how many rounds run in the background at a time.
	roundsMax = 32
)

// rounds works on the changes of one key, a round at a time, and tells the requests whose writes are not replicated. The Replicator's
// lock guards the fields.
type rounds struct {
	key       *keyFiles
	next      *round    // of the responses that wait for the next replication; nil: none does
	change    *change   // that no round has taken yet
	running   *change   // that a round works on
	isStarted bool      // a round is about to run in the background
	lastJob   time.Time // a write without any request in the service
}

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
	isAnonymous bool // there were none at a write, or some for several keys
	// authors are the keys that had all requests in the service at one of the other writes.
	authors []*keyFiles
}

// changed records an event. The Replicator is locked.
func (rs *rounds) changed(isWrite bool) {
	k, r := rs.key, rs.key.replicator
	r.backlog.clock++
	c := change{last: r.backlog.clock, hasWrites: isWrite, isUnclaimed: k.answering == 0, isAwaited: k.changing == 0}
	if isWrite {
		c.lastWrite = r.backlog.clock
		c.hadVisits, c.isAnonymous = len(r.backlog.visited) > 0, len(r.backlog.visited) != 1
		c.isCrossing = c.hadVisits && len(k.visits) == 0
	}
	if isWrite && !c.isAnonymous && !rs.isWrittenByJob() {
		c.authors = slices.Collect(maps.Keys(r.backlog.visited))
	}
	rs.queue(&c)
}

// isWrittenByJob reports whether something keeps writing to a key that another node serves, also without any request in the service.
// The requests that happen to be there at its next write are not its authors. The Replicator is locked.
func (rs *rounds) isWrittenByJob() bool {
	return rs.key.slot.tenure.phase < phaseArrived && time.Since(rs.lastJob) < jobMemory
}

// queue adds a change to those that the next round works on. The Replicator is locked.
func (rs *rounds) queue(more *change) {
	k := rs.key
	c := rs.change
	if c == nil {
		c = &change{began: time.Now(), done: make(chan struct{})}
		rs.change, k.replicator.backlog.changed[k] = c, struct{}{}
	}
	c.last, c.lastWrite, c.wasTried = max(c.last, more.last), max(c.lastWrite, more.lastWrite), false
	c.hasWrites, c.isUnclaimed, c.hadVisits = c.hasWrites || more.hasWrites, c.isUnclaimed || more.isUnclaimed, c.hadVisits || more.hadVisits
	c.isAwaited, c.isCrossing, c.isAnonymous = c.isAwaited || more.isAwaited, c.isCrossing || more.isCrossing, c.isAnonymous || more.isAnonymous
	for _, author := range more.authors {
		if !slices.Contains(c.authors, author) {
			c.authors = append(slices.DeleteFunc(c.authors, func(k *keyFiles) bool { return len(k.visits) == 0 }), author)
		}
	}
}

// takeChange begins a round. The caller has the turn, and calls endChange.
func (rs *rounds) takeChange() *change {
	r := rs.key.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	if rs.running, rs.change = rs.change, nil; rs.running == nil {
		rs.running = &change{began: time.Now(), done: make(chan struct{})}
	}
	return rs.running
}

// endChange ends a round. If again is set, another one follows.
func (rs *rounds) endChange(again bool) {
	k, r := rs.key, rs.key.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	c := rs.running
	if rs.running = nil; again {
		isAlone := rs.change == nil
		rs.queue(c)
		rs.change.wasTried, rs.change.began = isAlone, c.began
	} else if rs.change == nil {
		delete(r.backlog.changed, k)
	}
	for _, done := range append(c.also, c.done) {
		close(done)
	}
	if c.late != nil && again {
		rs.change.also = append(rs.change.also, c.late)
		rs.start()
	} else if c.late != nil {
		close(c.late)
	}
}

// returnChange ends a round that has done nothing. Those who wait for it wait for the next one.
func (rs *rounds) returnChange() {
	k := rs.key
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	c := rs.running
	rs.running = nil
	rs.queue(c)
	rs.change.also = append(append(rs.change.also, c.also...), c.done)
	if c.late != nil {
		rs.change.also = append(rs.change.also, c.late)
	}
}

// lastEvent returns the clock of the key's last event, during a round. A round reads the files as they are, so it also meets the writes
// that came after its beginning. The Replicator is locked.
func (rs *rounds) lastEvent() uint64 {
	if rs.change == nil {
		return rs.running.last
	}
	return max(rs.running.last, rs.change.last)
}

// blame fails the requests that must have made the key's last writes, if they are all for one key.
func (rs *rounds) blame(problem *api.Problem) {
	k := rs.key
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	problem = k.replicator.backlog.unfinished.Blame(string(k.key), problem)
	for _, c := range []*change{rs.running, rs.change} {
		for i := 0; c != nil && i < len(c.authors); i++ {
			for v := range c.authors[i].visits {
				if v.entered < c.last {
					v.fail(problem)
				}
			}
		}
	}
}

// start has a round run in the background. The Replicator is locked.
func (rs *rounds) start() {
	k, r := rs.key, rs.key.replicator
	if rs.isStarted || r.isClosed {
		return
	}
	rs.isStarted = true
	k.users++
	r.running.Go(func() {
		r.backlog.running <- struct{}{}
		defer func() { <-r.backlog.running }()
		defer k.release()
		r.mu.Lock()
		rs.isStarted = false
		isNeeded := rs.change != nil && !r.isClosed
		r.mu.Unlock()
		if isNeeded {
			rs.work(r.ctx)
		}
	})
}
