package sqlite

import (
	"context"
	"errors"

	"github.com/stead-io/stead/internal/pace"
)

// errFenced is why the writes of a process with an outdated cache are set aside.
var errFenced = errors.New("the key has changed since the service last used it, so the service may have saved an outdated copy from its memory")

// FollowProcess is called before a process of the service starts. With readsAll, the process may have any database in memory. Otherwise it
// has only those of the keys for which it gets a request, or to which it writes.
func (r *Replicator) FollowProcess(readsAll bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches = newCachedKeys(readsAll)
}

// IsOutdated reports whether a request may meet rows in the process's memory that the key's databases no longer have. That is certain
// only after Enter. A request without a key may use any key, and so may all requests of a service that works across keys.
func (r *Replicator) IsOutdated(key []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.caches.hasOutdated {
		return false
	}
	return key == nil || r.crossesKeys || r.caches.isOutdated(key)
}

// DueKeys returns how many outdated keys a job of the process may write to: those that have databases here, or that it has written to.
func (r *Replicator) DueKeys() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.caches.dueKeys
}

// Fence has the writes of the followed process set aside and undone, not replicated, if their key is outdated. It lasts until the next
// call of FollowProcess.
func (r *Replicator) Fence() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches.hasFence = true
}

// Flush returns when every write so far has had a round, and the files of fenced keys are put back, or when ctx ends.
func (r *Replicator) Flush(ctx context.Context) error {
	r.tree.Drain()
	for rounds := r.startRounds(false); len(rounds) > 0; rounds = r.startRounds(true) {
		for _, done := range rounds {
			select {
			case <-done:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		_ = pace.Sleep(r.ctx, handoverPause) // a round that fails at once must not be repeated at once
	}
	return nil
}

// noteAway remembers what the process has left of a key that another node serves, before the files go.
func (k *keyFiles) noteAway(hasWrites bool) {
	r := k.replicator
	entries := r.ledger.OfKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches.left(k.key, entries, hasWrites)
}

// forgetIfNew is called before a sign-up, an import or a copy replaces the key's databases. If it has none yet, an earlier request is no
// reason for a restart.
func (k *keyFiles) forgetIfNew() {
	r := k.replicator
	entries := r.ledger.OfKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches.forgetIfNew(k.key, entries)
}
