package keyfiles

import (
	"maps"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

const (
	// roundInterval is the time between two looks for keys that have changed or are idle.
	roundInterval = 200 * time.Millisecond
	// idleAfter is how long a directory stays open without requests.
	idleAfter = 30 * time.Second
	// placeInterval is the time between two looks for slots that have arrived.
	placeInterval = time.Second
)

// startRounds starts the rounds that no response waits for, and has idle keys rest.
func (k *Keeper) startRounds() {
	if k.shared.node.View() == nil {
		return
	}
	for _, key := range k.roster.useAll(func(key *key) bool { return key.activity.queue() }) {
		k.rounds <- struct{}{}
		k.running.Go(func() {
			if key.activity.pending().exists() && k.open.Err() == nil {
				_ = key.work() // it tells those whom an error concerns
			} else {
				key.rest()
			}
			k.roster.mu.Lock()
			key.activity.isQueued = false
			k.roster.mu.Unlock()
			key.release()
			<-k.rounds
		})
	}
}

// sweep removes the directories of slots that have left.
func (k *Keeper) sweep() {
	k.roster.mu.Lock()
	maps.DeleteFunc(k.roster.jobs, func(_ string, last time.Time) bool { return time.Since(last) > jobMemory })
	k.roster.mu.Unlock()
	err := k.shared.dirs.Local.Sweep(k.shared.node, func(slot api.Slot, name []byte) error {
		key := k.roster.use(string(name))
		defer key.release()
		key.turn.Lock()
		defer key.turn.Unlock()
		if k.open.Err() != nil || !localdirs.HasLeft(k.shared.node, slot) {
			return nil
		}
		key.dir.close()
		return key.dir.place(func() error { return k.shared.dirs.Remove(slot, name, place.Leftovers{Reason: reasonElsewhere}) })
	})
	if err != nil {
		k.shared.config.Logger.Warn("cannot remove the files of keys that other nodes serve", "error", err)
	}
}
