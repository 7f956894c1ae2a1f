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

// placer puts the directories of slots in place that have arrived, for the service's jobs, and so that requests need not wait.
type placer struct {
	shared *shared
	roster *roster
	open   context.Context // ends with Keeper.Close

	epochs map[api.Slot]api.Epoch // in which slots were placed
	roots  uint64
}

func (p *placer) run() {
	view := p.shared.node.View()
	if view == nil {
		return
	}
	p.shared.tree.Verify()
	p.roster.mu.Lock()
	isLost := p.roots != p.roster.rootsLost
	p.roots = p.roster.rootsLost
	p.roster.mu.Unlock()
	p.shared.lastDeleted.forget(func(f deletedFile) bool { return time.Since(f.at) > localdirs.ReturnWindow })
	if isLost {
		p.keepLastDeleted()
		clear(p.epochs)
		root := p.shared.config.Pattern.root
		p.shared.audits.ReportVanished(audit.Loser{Path: root, Name: root}, "it was removed or replaced")
	}
	for number := range view.Table.Bits.Slots() {
		slot := api.Slot(number)
		if epoch, serves := p.shared.node.Epoch(slot); serves && p.epochs[slot] != epoch && p.open.Err() == nil {
			p.epochs[slot] = epoch
			p.placeSlot(slot)
			p.shared.audits.Discover(slot)
		}
	}
	p.examineFound()
}

func (p *placer) placeSlot(slot api.Slot) {
	names, _ := p.shared.config.Store.DirectoryKeys(slot) // after an error the store has failed
	for _, name := range names {
		stored, _ := p.shared.config.Store.DirectoryVersion(slot, name)
		p.roster.mu.Lock()
		isPlaced := p.roster.placed[string(name)] == stored
		p.roster.mu.Unlock()
		if !isPlaced && p.shared.config.Pattern.check(string(name)) == nil {
			p.placeKey(string(name))
		}
	}
}

// placeKey leaves errors to the key's next request.
func (p *placer) placeKey(name string) {
	key := p.roster.use(name)
	defer key.release()
	_ = p.shared.node.HoldSlot(p.open, []byte(name), func(held context.Context) {
		key.turn.Lock()
		defer key.turn.Unlock()
		if !key.dir.isOtherFile() && key.admit(held) == nil {
			_ = key.serve(held)
		}
	})
}

// examineFound looks at the directories that the sidecar has not put there. The key's node replicates one if the cluster has none.
func (p *placer) examineFound() {
	p.roster.mu.Lock()
	names := slices.Collect(maps.Keys(p.roster.found))
	p.roster.mu.Unlock()
	for _, name := range names {
		slot, path := p.shared.node.View().Slot([]byte(name)), p.shared.config.Pattern.path(name)
		switch {
		case p.open.Err() != nil:
			return
		case p.shared.node.Owns(slot):
			p.placeKey(name)
		case !localdirs.HasLeft(p.shared.node, slot):
			continue
		case !p.shared.dirs.Placer.WasPlaced(slot, []byte(name)):
			p.shared.config.Warn(api.FileWarning{
				Kind: api.FileSetAside, Path: path, Reason: "it was there before the sidecar started, and another node serves its key",
				Remedy: "stead import --directories brings it into the cluster; then delete it here",
			})
		}
		p.roster.mu.Lock()
		delete(p.roster.found, name)
		p.roster.mu.Unlock()
	}
}
