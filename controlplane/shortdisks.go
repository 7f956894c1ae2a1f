package controlplane

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/margin"
)

// shortDisksAgeMax is how long one list of the short disks serves all beats.
const shortDisksAgeMax = 500 * time.Millisecond

// shortDisks is the leader's last list of the disks with the least room.
type shortDisks struct {
	mu     sync.Mutex
	least  []api.ShortDisk
	listed time.Time
}

// ShortDisks returns the disks that may stop a key of a node before the node's own disk does, or nil.
func (b *beats) ShortDisks(id api.NodeID, now time.Time) *api.ShortDisks {
	leader, state := b.local.leading.Load(), b.local.State()
	node := state.Nodes.Get(id)
	if leader == nil || node == nil || !state.Settings.DiskMargin {
		return nil
	}
	known := &leader.shortDisks
	known.mu.Lock()
	defer known.mu.Unlock()
	var ownRoom uint64
	leader.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) {
		if now.Sub(known.listed) > shortDisksAgeMax {
			known.least, known.listed = listLeastRoom(state, nodes), now
		}
		if own := nodes.StoreOf(id, node.Session); own != nil {
			ownRoom = own.Room
		}
	})
	return chooseShort(known.least, ownRoom)
}

func listLeastRoom(state *fsm.State, nodes *liveness.Tracker) (disks []api.ShortDisk) {
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		store := nodes.StoreOf(id, node.Session)
		if node.Status != api.NodeDown && store != nil && store.HasDisk() && store.Size > 0 {
			disks = append(disks, api.ShortDisk{Node: id, Room: store.Room, Size: store.Size})
		}
	}
	slices.SortFunc(disks, func(a, b api.ShortDisk) int { return cmp.Compare(a.Room, b.Room) })
	return disks[:min(len(disks), api.ShortDisksMax)]
}

// chooseShort returns the disks on which a key can be near its margin, and those that an upload could fill before the primary's disk. A
// follower has no directory, so it needs two thirds of what the primary does.
func chooseShort(disks []api.ShortDisk, primaryRoom uint64) *api.ShortDisks {
	var short []api.ShortDisk
	for _, disk := range disks {
		space := margin.Space{Room: int64(disk.Room), Size: int64(disk.Size)}
		if space.Worst(0) >= margin.Near || disk.Room < primaryRoom/3*2 {
			short = append(short, disk)
		}
	}
	if short == nil {
		return nil
	}
	return &api.ShortDisks{Nodes: short}
}
