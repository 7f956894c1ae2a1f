package controlplane

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/liveness"
	"github.com/stead-io/stead/internal/margin"
)

// shortDisksAgeMax is how long one list of the short disks serves all beats.
const shortDisksAgeMax = 500 * time.Millisecond

// shortDisks is the leader's last list of the nodes on whose disks the margins of keys matter.
type shortDisks struct {
	mu     sync.Mutex
	list   *api.ShortDisks // nil: there is none
	listed time.Time
}

// ShortDisks returns nil unless the cluster has margins, and a node is short of room. The result must not be changed.
func (b *beats) ShortDisks(now time.Time) *api.ShortDisks {
	leader, state := b.local.leading.Load(), b.local.State()
	if leader == nil || !state.Settings.DiskMargin {
		return nil
	}
	known := &leader.shortDisks
	known.mu.Lock()
	defer known.mu.Unlock()
	if now.Sub(known.listed) > shortDisksAgeMax {
		leader.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { known.list = listShortDisks(state, nodes) })
		known.listed = now
	}
	return known.list
}

func listShortDisks(state *fsm.State, nodes *liveness.Tracker) *api.ShortDisks {
	var short []api.ShortDisk
	for _, node := range state.Nodes() {
		id := node.Registration.ID
		store := nodes.StoreOf(id, node.Session)
		if node.Status == api.NodeDown || store == nil || !store.HasDisk() {
			continue
		}
		space := margin.Space{Room: int64(store.Room), Size: int64(store.Size)}
		if space.Worst(0) >= margin.Near {
			short = append(short, api.ShortDisk{Node: id, Room: store.Room, Size: store.Size})
		}
	}
	if len(short) == 0 {
		return nil
	}
	slices.SortFunc(short, func(a, b api.ShortDisk) int { return cmp.Compare(a.Room, b.Room) })
	return &api.ShortDisks{Nodes: short[:min(len(short), api.ShortDisksMax)]}
}
