package keyfiles

import (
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
	if k.node.View() == nil {
		return
	}
	for _, key := range k.useKeys(func(key *key) bool { return key.queue() }) {
		k.rounds <- struct{}{}
		k.running.Go(func() {
			if key.pending().exists() && k.open.Err() == nil {
				_ = key.work() // it tells those whom an error concerns
			} else {
				key.rest()
			}
			k.mu.Lock()
			key.isQueued = false
			k.mu.Unlock()
			key.release()
			<-k.rounds
		})
	}
}

// sweep removes the directories of slots that have left.
func (k *Keeper) sweep() {
	err := k.dirs.Local.Sweep(k.node, func(slot api.Slot, name []byte) error {
		key := k.useKey(string(name))
		defer key.release()
		key.turn.Lock()
		defer key.turn.Unlock()
		if k.open.Err() != nil || !localdirs.HasLeft(k.node, slot) {
			return nil
		}
		key.closeDir()
		return key.place(func() error { return k.dirs.Remove(slot, name, place.Leftovers{Reason: reasonElsewhere}) })
	})
	if err != nil {
		k.config.Logger.Warn("cannot remove the files of keys that other nodes serve", "error", err)
	}
}
