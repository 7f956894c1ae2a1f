package perkey

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/place"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
)

func (k *Keeper) sweep() {
	for discovered := make(map[api.Slot]bool); pace.Sleep(k.life.open, site.SweepInterval) == nil; {
		k.discover(discovered)
		k.roster.forgiveOld()
		if err := k.dirs.Sweep(k.config.Node, k.removeDirectory); err != nil {
			k.config.Logger.Warn("cannot remove the directories of keys that other nodes serve", "error", err)
		}
	}
}

func (k *Keeper) removeDirectory(slot api.Slot, key []byte) error {
	return k.roster.whileAsleep(slot, key, func(a *activation) error { return k.dirs.Remove(slot, a.key, place.Leftovers{}) })
}

// holdAsleep is whileAsleep for a job that needs the key's slot.
func (k *Keeper) holdAsleep(slot api.Slot, key []byte, job job) error {
	return k.roster.whileAsleep(slot, key, holding(job))
}
