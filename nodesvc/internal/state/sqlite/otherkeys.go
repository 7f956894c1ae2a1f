package sqlite

// A request may write to the databases of other keys, and Linux does not say which request has made a write. So a response waits for all
// that was written to any key while its request was in the service.

// changesSince has the changes of other keys worked on that a request may have made or read since a moment, and returns the channels that
// say when that is done. The Replicator is locked.
func (r *Replicator) changesSince(clock uint64, own *keyFiles) (done []chan struct{}) {
	for k := range r.changed {
		if k == own {
			continue
		}
		if r.concerns(k.running, clock) {
			done = append(done, k.running.joinRound())
		}
		if r.concerns(k.change, clock) {
			done = append(done, k.change.done)
			if k.next == nil { // otherwise a response for that key is about to run the round
				k.start()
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
