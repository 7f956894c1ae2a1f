package keydir

import (
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
)

// outsideWatchesShare is which part of a key's watches its program gets for the directories outside of its volumes. These can do without.
const outsideWatchesShare = 4

// FollowOutside has the cuts include what an image's program writes outside of its volumes. It does nothing for nil. The upper directory
// has to exist until Close.
func (d *Directory) FollowOutside(files *outside.Files) error {
	if files == nil {
		return nil
	}
	err := files.Follow(outside.Follower{
		Data: d.tree.root, Watches: d.host.watches, WatchesMax: d.host.watchesMax / outsideWatchesShare,
		HasWriteEvents: d.host.hasOverlayEvents, StampsMappings: d.host.stampsMappings, Notice: d.events.noteOutside,
	})
	if err == nil {
		d.outside = files
	}
	return err
}

func (e *events) noteOutside(changed string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	notify(e.changed)
	if changed != "" {
		e.noteChange(changed)
	}
}

// copyOutside begins a pass. The events of the copies then have the pass read them.
func (c *cut) copyOutside() error {
	if c.outside == nil {
		return nil
	}
	result, err := c.outside.Copy(outside.Pass{
		HasEnded: c.how.Program == nil, MayPostpone: !c.how.WritingSince.IsZero() && !c.how.IsAwaited,
		Rewrites: c.occasion(),
		MayGrow:  func(bytes int64) error { return c.budget.allow(c.findings.growthOf(nil) + bytes) }, CheckWanted: c.budget.checkWanted,
	})
	for _, name := range result.Halves {
		c.baseline.noteHalf(name)
	}
	c.progress.isChanged, c.progress.isWaiting = result.IsChanged, result.IsWaiting
	return err
}

// isCopy reports whether package outside writes a path. It writes a database and its log as plain files, without SQLite's rules.
func (h *Host) isCopy(name string) bool {
	return !h.Local.IsShared() && dirstore.IsOutside(name)
}
