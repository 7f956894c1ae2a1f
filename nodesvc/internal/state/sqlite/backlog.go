package sqlite

import "time"

// The backlog is the keys whose files have had events, and the requests that may have caused them.
//
// A request may write to the databases of other keys, and Linux does not say which request has made a write. So a response waits for all
// that was written to any key while its request was in the service. Package crosswrites says when it fails without such a write.

// runBacklog has the changes worked on that no response waits for.
func (r *Replicator) runBacklog() {
	r.every(changeInterval, func() {
		r.noteEarly()
		r.reportUnmatched()
		r.mu.Lock()
		defer r.mu.Unlock()
		for k := range r.changed {
			if c := k.change; c != nil && (k.answering == 0 || time.Since(c.began) > answerWait) {
				k.startRound()
			}
		}
	})
}

// startRounds has the changed keys worked on, and returns the channels that say when that is done.
func (r *Replicator) startRounds(onlyFenced bool) (rounds []chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.changed {
		if onlyFenced && !r.caches.isFenced(k.key) {
			continue
		}
		if k.runningChange != nil {
			rounds = append(rounds, k.runningChange.done)
		}
		if k.change != nil {
			rounds = append(rounds, k.change.done)
			k.startRound()
		}
	}
	return rounds
}

// changesSince has the changes of other keys worked on that a request may have made or read since a moment, and returns the channels that
// say when that is done. The Replicator is locked.
func (r *Replicator) changesSince(clock uint64, own *keyFiles) (done []chan struct{}) {
	for k := range r.changed {
		if k == own {
			continue
		}
		if r.concerns(k.runningChange, clock) {
			done = append(done, k.runningChange.joinRound())
		}
		if r.concerns(k.change, clock) {
			done = append(done, k.change.done)
			if k.nextRound == nil { // otherwise a response for that key is about to run the round
				k.startRound()
			}
		}
	}
	return done
}

// concerns reports whether a request for another key, which was in the service from a moment on, waits for a change. The change may be
// nil. Earlier writes are left to the key's own unsafe requests, so that one large transaction does not delay every tenant, unless the
// service is known to work across keys. The Replicator is locked.
func (r *Replicator) concerns(c *change, clock uint64) bool {
	if c == nil {
		return false
	}
	mayBeItsOwn := c.lastWrite > clock
	isNew := c.last > clock || c.hasWrites && !c.wasTried
	mayBeRead := isNew && (c.isAwaited || r.crossesKeys)
	return mayBeItsOwn || mayBeRead
}

// joinRound returns a channel for a response that comes during the change's round. That round may have met the request's transaction
// while it was still open. So if the round leaves something to the next one, the channel is closed after that. The Replicator is locked.
func (c *change) joinRound() chan struct{} {
	if c.late == nil {
		c.late = make(chan struct{})
	}
	return c.late
}
