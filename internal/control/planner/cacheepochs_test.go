package planner

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestRandomPurges has caches that fail, are drained, move and are removed. None ever serves under an epoch with which the server at its
// address has missed a purge, and one that stays at its address gets a new epoch only from a purge, at most once in an absence.
func TestRandomPurges(t *testing.T) {
	for seed := range uint64(tier.Size(4, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			d := &purgeDay{world: newLenders(t, 4), random: rand.New(rand.NewPCG(seed, 2)), isStale: make(map[storedPages]bool)}
			d.apply(ringstate.Settings{Cache: new(true)})
			lowest := d.state.Slots.At(0).Epoch
			d.apply(fsm.Level{Level: api.CacheEpochLevel})
			if epoch := d.state.Nodes.Get("n1").CacheEpoch; epoch != lowest {
				t.Fatalf("the upgrade has changed the epoch from %d to %d", lowest, epoch)
			}
			for range 200 {
				d.step()
			}
		})
	}
}

type purgeDay struct {
	*world
	random  *rand.Rand
	isStale map[storedPages]bool // has an entry for all that servers have stored
}

type storedPages struct {
	address string
	epoch   api.Epoch
}

func (d *purgeDay) step() {
	id, before := api.NodeID(fmt.Sprint("n", 1+d.random.IntN(4))), d.state
	node, isPurge := before.Nodes.Get(id), false
	switch n := d.random.IntN(12); {
	case node == nil || n < 2:
		address := fmt.Sprint(id, ":", 80+d.random.IntN(2))
		d.try(ringstate.Register{Registration: api.Registration{ID: id, Address: address, Lease: api.LeaseNone, OnDown: api.OnDownReset}})
	case n < 4:
		d.setStatus(id, api.NodeDown)
	case n < 7:
		d.setStatus(id, api.NodeUp)
	case n < 9:
		d.try(ringstate.Drain{Node: id, On: n == 7})
	case n < 10:
		d.try(ringstate.Remove{Node: id})
	default:
		isPurge = true
		d.purge()
	}
	d.wait(policy.Delay)
	held := d.state.Slots.Held()
	for _, is := range d.state.Nodes.List() {
		pages, was := storedPages{is.Registration.Address, is.CacheEpoch}, before.Nodes.Get(is.ID())
		if d.isStale[pages] && held[is.Index] > 0 {
			d.t.Fatalf("%s serves %v", is.ID(), pages)
		}
		if held[is.Index] > 0 {
			d.isStale[pages] = false
		}
		stays := was != nil && was.Registration.Address == pages.address
		if stays && was.CacheEpoch != pages.epoch && (!isPurge || was.IsUnused) {
			d.t.Fatalf("%s has got a new epoch without a reason", is.ID())
		}
	}
}

// purge reaches the nodes that are up.
func (d *purgeDay) purge() {
	var passed []api.NodeID
	reached := make(map[storedPages]bool)
	for _, node := range d.state.Ring().Table().Nodes {
		if node.Status == ring.StatusDown || node.Status == ring.StatusDraining {
			passed = append(passed, node.ID)
		} else {
			reached[storedPages{node.Address, node.CacheEpoch}] = true
		}
	}
	if _, _, problem := d.state.Ring().PassedCaches(passed); problem != nil {
		return // the purge fails
	}
	d.apply(ringstate.RenewCaches{Nodes: passed})
	for pages := range d.isStale {
		d.isStale[pages] = d.isStale[pages] || !reached[pages]
	}
}
