package sqlite

import (
	"context"
	"errors"

	"github.com/stead-io/stead/internal/pace"
)

// errFenced is why the writes of a process with an outdated cache are set aside.
var errFenced = errors.New("the key has changed since the service last used it, so the service may have saved an outdated copy from its memory")

// Fence has the writes of the followed process set aside and undone, not replicated, if their key is outdated. It lasts until the next
// call of FollowProcess.
func (r *Replicator) Fence() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caches.isFenced = true
}

// isFenced reports whether the key's writes must not be replicated. The Replicator is locked.
func (k *keyFiles) isFenced() bool {
	c := &k.replicator.caches
	return c.isFenced && c.of(k.key).phase >= cacheOutdated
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

// startRounds has the changed keys worked on, and returns the channels that say when that is done.
func (r *Replicator) startRounds(onlyFenced bool) (rounds []chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.changed {
		if onlyFenced && !k.isFenced() {
			continue
		}
		if k.running != nil {
			rounds = append(rounds, k.running.done)
		}
		if k.change != nil {
			rounds = append(rounds, k.change.done)
			k.start()
		}
	}
	return rounds
}
