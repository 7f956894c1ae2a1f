package keyfiles

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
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
	for _, key := range k.useAll((*key).queue) {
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

// queue reports whether the key is due for a round or a rest. The Keeper is locked.
func (k *key) queue() bool {
	now, c := time.Now(), k.change
	isDue := k.isAwake && len(k.visits) == 0 && now.Sub(k.lastUsed) > idleAfter
	if c.exists() {
		mayLoseRoot := k.hasStray && k.config.RemovalClock().Sub(k.lastRemoved) < removalQuiet && now.Sub(c.since) < removalWaitMax
		isDue = now.After(k.nextRound) && !mayLoseRoot && !k.isAwaited()
	}
	if k.isQueued || !isDue {
		return false
	}
	k.isQueued = true
	return true
}

// isAwaited reports whether a response is about to run the key's round, and to get its result. The Keeper is locked.
func (k *key) isAwaited() bool {
	const answerWait = time.Second
	for v := range k.answering {
		if _, isOther := v.others[k.name]; (isOther || v.key == k) && time.Since(k.change.since) < answerWait {
			return true
		}
	}
	return false
}

// placer puts the directories of slots in place that have arrived, for the service's jobs, and so that requests need not wait.
type placer struct {
	*Keeper
	epochs map[api.Slot]api.Epoch // in which slots were placed
	roots  uint64
}

func (p *placer) run() {
	view := p.node.View()
	if view == nil {
		return
	}
	p.tree.Verify()
	p.mu.Lock()
	isLost := p.roots != p.rootsLost
	p.roots = p.rootsLost
	p.mu.Unlock()
	p.lastDeleted.forget(func(f deletedFile) bool { return time.Since(f.at) > localdirs.ReturnWindow })
	if isLost {
		p.keepLastDeleted()
		clear(p.epochs)
		p.audits.ReportVanished(audit.Loser{Path: p.config.Pattern.root, Name: p.config.Pattern.root}, "it was removed or replaced")
	}
	for number := range view.Table.Bits.Slots() {
		slot := api.Slot(number)
		if epoch, serves := p.node.Epoch(slot); serves && p.epochs[slot] != epoch && p.open.Err() == nil {
			p.epochs[slot] = epoch
			p.placeSlot(slot)
			p.audits.Discover(slot)
		}
	}
	p.examineFound()
}

func (p *placer) placeSlot(slot api.Slot) {
	names, _ := p.config.Store.DirectoryKeys(slot) // after an error the store has failed
	for _, name := range names {
		stored, _ := p.config.Store.DirectoryVersion(slot, name)
		p.mu.Lock()
		isPlaced := p.placed[string(name)] == stored
		p.mu.Unlock()
		if !isPlaced && p.config.Pattern.check(string(name)) == nil {
			p.placeKey(string(name))
		}
	}
}

// placeKey leaves errors to the key's next request.
func (p *placer) placeKey(name string) {
	key := p.use(name)
	defer key.release()
	_ = p.node.HoldSlot(p.open, []byte(name), func(held context.Context) {
		key.turn.Lock()
		defer key.turn.Unlock()
		if !key.isOtherFile() && key.admit(held) == nil {
			_ = key.serve(held)
		}
	})
}

// examineFound looks at the directories that the sidecar has not put there. The key's node replicates one if the cluster has none.
func (p *placer) examineFound() {
	p.mu.Lock()
	names := slices.Collect(maps.Keys(p.found))
	p.mu.Unlock()
	for _, name := range names {
		slot, path := p.node.View().Slot([]byte(name)), p.config.Pattern.path(name)
		switch {
		case p.open.Err() != nil:
			return
		case p.node.Owns(slot):
			p.placeKey(name)
		case !localdirs.HasLeft(p.node, slot):
			continue
		case !p.dirs.Placer.WasPlaced(slot, []byte(name)):
			p.config.Warn(api.FileWarning{
				Kind: api.FileSetAside, Path: path, Reason: "it was there before the sidecar started, and another node serves its key",
				Remedy: "stead import --directories brings it into the cluster; then delete it here",
			})
		}
		p.mu.Lock()
		delete(p.found, name)
		p.mu.Unlock()
	}
}

// sweep removes the directories of slots that have left.
func (k *Keeper) sweep() {
	k.mu.Lock()
	maps.DeleteFunc(k.jobs, func(_ string, last time.Time) bool { return time.Since(last) > jobMemory })
	k.mu.Unlock()
	err := k.dirs.Local.Sweep(k.node, func(slot api.Slot, name []byte) error {
		key := k.use(string(name))
		defer key.release()
		key.turn.Lock()
		defer key.turn.Unlock()
		if k.open.Err() != nil || !localdirs.HasLeft(k.node, slot) {
			return nil
		}
		key.closeDirectory()
		return key.place(func() error { return k.dirs.Remove(slot, name, place.Leftovers{Reason: reasonElsewhere}) })
	})
	if err != nil {
		k.config.Logger.Warn("cannot remove the files of keys that other nodes serve", "error", err)
	}
}
