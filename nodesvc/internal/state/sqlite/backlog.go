package sqlite

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// backlog has the keys whose files have had events, and the requests that may have caused them. It starts the rounds that no response of
// their own key runs. The Replicator's lock guards it.
//
// A request may write to the databases of other keys, and Linux does not say which request has made a write. So a response waits for all
// that was written to any key while its request was in the service.
type backlog struct {
	replicator *Replicator
	running    chan struct{} // has one for each round that runs in the background
	clock      uint64        // counts events
	changed    map[*keyFiles]struct{}
	visited    map[*keyFiles]struct{}
	unfinished *gate.Unfinished
	// crossesKeys says that the service has written to a key without a request for it, while there were requests for others.
	crossesKeys bool
}

func newBacklog(r *Replicator) backlog {
	return backlog{
		replicator: r, running: make(chan struct{}, roundsMax),
		changed: make(map[*keyFiles]struct{}), visited: make(map[*keyFiles]struct{}), unfinished: new(gate.Unfinished),
	}
}

// run has the changes worked on that no response waits for.
func (b *backlog) run() {
	r := b.replicator
	r.every(changeInterval, func() {
		r.watcher.noteEarly()
		r.unmatched.report()
		r.mu.Lock()
		defer r.mu.Unlock()
		for k := range b.changed {
			if c := k.rounds.change; c != nil && (k.answering == 0 || time.Since(c.began) > answerWait) {
				k.rounds.start()
			}
		}
	})
}

// startRounds has the changed keys worked on, and returns the channels that say when that is done.
func (b *backlog) startRounds(onlyFenced bool) (rounds []chan struct{}) {
	r := b.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range b.changed {
		if onlyFenced && !r.caches.isFenced(k.key) {
			continue
		}
		if k.rounds.running != nil {
			rounds = append(rounds, k.rounds.running.done)
		}
		if k.rounds.change != nil {
			rounds = append(rounds, k.rounds.change.done)
			k.rounds.start()
		}
	}
	return rounds
}

// changesSince has the changes of other keys worked on that a request may have made or read since a moment, and returns the channels that
// say when that is done. The Replicator is locked.
func (b *backlog) changesSince(clock uint64, own *keyFiles) (done []chan struct{}) {
	for k := range b.changed {
		if k == own {
			continue
		}
		if b.concerns(k.rounds.running, clock) {
			done = append(done, k.rounds.running.joinRound())
		}
		if b.concerns(k.rounds.change, clock) {
			done = append(done, k.rounds.change.done)
			if k.rounds.next == nil { // otherwise a response for that key is about to run the round
				k.rounds.start()
			}
		}
	}
	return done
}

// concerns reports whether a request for another key, which was in the service from a moment on, waits for a change. The change may be
// nil. Earlier writes are left to the key's own unsafe requests, so that one large transaction does not delay every tenant, unless the
// service is known to work across keys. The Replicator is locked.
func (b *backlog) concerns(c *change, clock uint64) bool {
	if c == nil {
		return false
	}
	mayBeItsOwn := c.lastWrite > clock
	isNew := c.last > clock || c.hasWrites && !c.wasTried
	mayBeRead := isNew && (c.isAwaited || b.crossesKeys)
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
