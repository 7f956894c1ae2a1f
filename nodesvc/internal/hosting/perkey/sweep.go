package perkey

import (
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/hosting/perkey/decide"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

func (k *Keeper) sweep() {
	for discovered := make(map[api.Slot]bool); pace.Sleep(k.open, site.SweepInterval) == nil; {
		k.discover(discovered)
		k.mu.Lock()
		maps.DeleteFunc(k.backoffs, func(_ string, b backoff) bool { return time.Since(b.until) > decide.BackoffMax })
		k.mu.Unlock()
		if err := k.dirs.Sweep(k.config.Node, k.removeDirectory); err != nil {
			k.config.Logger.Warn("cannot remove the directories of keys that other nodes serve", "error", err)
		}
	}
}

func (k *Keeper) removeDirectory(slot api.Slot, key []byte) error {
	return k.whileAsleep(slot, key, func(a *activation) error { return k.dirs.Remove(slot, a.key, place.Leftovers{}) })
}

// whileAsleep runs a job in an activation of its own, unless the key has one. Requests for the key wait meanwhile.
func (k *Keeper) whileAsleep(slot api.Slot, key []byte, job func(*activation) error) error {
	var a *activation
	k.mu.Lock()
	if k.activations[string(key)] == nil {
		a, _ = k.begin(key, slot, job)
	}
	k.mu.Unlock()
	if a == nil {
		return nil
	}
	<-a.ended
	return a.err
}

// holdAsleep is whileAsleep for a job that needs the key's slot.
func (k *Keeper) holdAsleep(slot api.Slot, key []byte, job func(*activation) error) error {
	return k.whileAsleep(slot, key, holding(job))
}
