package keyfiles

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// placeSlots puts the directories of slots in place that have arrived, for the service's jobs, and so that requests need not wait.
func (k *Keeper) placeSlots() {
	view := k.node.View()
	if view == nil {
		return
	}
	k.tree.Verify()
	k.mu.Lock()
	isLost := k.placedRoots != k.rootsLost
	k.placedRoots = k.rootsLost
	k.mu.Unlock()
	k.lastDeleted.forget(func(f deletedFile) bool { return time.Since(f.at) > localdirs.ReturnWindow })
	if isLost {
		k.keepLastDeleted()
		clear(k.placedEpochs)
		root := k.config.Pattern.root
		k.audits.ReportVanished(audit.Loser{Path: root, Name: root}, "it was removed or replaced")
	}
	for number := range view.Table.Bits.Slots() {
		slot := api.Slot(number)
		if epoch, serves := k.node.Epoch(slot); serves && k.placedEpochs[slot] != epoch && k.open.Err() == nil {
			k.placedEpochs[slot] = epoch
			k.placeSlot(slot)
			k.audits.Discover(slot)
		}
	}
	k.examineFound()
}

func (k *Keeper) placeSlot(slot api.Slot) {
	names, _ := k.config.Store.DirectoryKeys(slot) // after an error the store has failed
	for _, name := range names {
		stored, _ := k.config.Store.DirectoryVersion(slot, name)
		k.mu.Lock()
		isPlaced := k.placed[string(name)] == stored
		k.mu.Unlock()
		if !isPlaced && k.config.Pattern.check(string(name)) == nil {
			k.placeKey(string(name))
		}
	}
}

// placeKey leaves errors to the key's next request.
func (k *Keeper) placeKey(name string) {
	key := k.useKey(name)
	defer key.release()
	_ = k.node.HoldSlot(k.open, []byte(name), func(held context.Context) {
		key.turn.Lock()
		defer key.turn.Unlock()
		if !key.isOtherFile() && key.admit(held) == nil {
			_ = key.serve(held)
		}
	})
}

// examineFound looks at the directories that the sidecar has not put there. The key's node replicates one if the cluster has none.
func (k *Keeper) examineFound() {
	k.mu.Lock()
	names := slices.Collect(maps.Keys(k.found))
	k.mu.Unlock()
	for _, name := range names {
		slot, path := k.node.View().Slot([]byte(name)), k.config.Pattern.path(name)
		switch {
		case k.open.Err() != nil:
			return
		case k.node.Owns(slot):
			k.placeKey(name)
		case !k.node.IsRegistered() || !localdirs.HasLeft(k.node, slot):
			continue
		case !k.dirs.Placer.WasPlaced(slot, []byte(name)):
			k.config.Warn(api.FileWarning{
				Kind: api.FileSetAside, Path: path, Reason: "it was there before the sidecar started, and another node serves its key",
				Remedy: "stead import --directories brings it into the cluster; then delete it here",
			})
		}
		k.mu.Lock()
		delete(k.found, name)
		k.mu.Unlock()
	}
}
