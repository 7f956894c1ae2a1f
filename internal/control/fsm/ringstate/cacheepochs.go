package ringstate

import (
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// A cache uses only what it has stored under its present epoch. It keeps that epoch for as long as it has got every purge. A node without
// slots gets no requests but purges, so one new epoch makes up for all purges that pass it by until it holds a slot again.

// RenewCaches gives caches that a purge has passed by an epoch under which they have stored nothing.
type RenewCaches struct {
	Nodes []api.NodeID `json:"nodes"`
}

// PassedCaches returns those of some nodes that need RenewCaches, and the newest version that has renewed any cache. It refuses a
// node that a purge has to reach. A node that has been removed needs nothing.
func (v View) PassedCaches(ids []api.NodeID) (stale []api.NodeID, renewed api.Version, _ *api.Problem) {
	if !v.hasCacheEpochs() {
		return nil, renewed, api.NewProblem(api.CodeUnsupported, "this needs a cluster of caches at level %d", api.CacheEpochLevel)
	}
	for _, node := range v.Nodes.List() {
		if node.RenewedAt > renewed.Number {
			renewed = api.Version{Generation: v.info.Generation, Number: node.RenewedAt}
		}
	}
	held := v.Slots.Held()
	for _, id := range ids {
		switch node := v.Nodes.Get(id); {
		case node == nil:
		case held[node.Index] > 0 || node.Status != api.NodeDown && !node.Draining:
			return nil, renewed, api.NewProblem(api.CodeConflict, "%s is back", id)
		case !node.IsUnused:
			stale = append(stale, id)
		}
	}
	return stale, renewed, nil
}

func (v View) hasCacheEpochs() bool {
	return v.info.Settings.Cache && !v.info.Settings.IsStateless() && v.info.Level >= api.CacheEpochLevel
}

func (c RenewCaches) apply(t *Txn) *api.Problem {
	stale, _, problem := t.state.PassedCaches(c.Nodes)
	var names []string
	for _, id := range stale {
		node := *t.state.Nodes.Get(id)
		t.renewCache(&node)
		t.nodes.set(node.Index, &node)
		names = append(names, string(id))
	}
	if len(stale) > 0 {
		t.changes.Cause = api.Truncate("a purge has passed by " + strings.Join(names, ", "))
	}
	return problem
}

func (t *Txn) renewCache(node *Node) {
	node.RenewedAt, node.IsUnused = t.info.Number+1, true
	node.CacheEpoch = max(node.CacheEpoch+1, api.EpochFloor(t.info.Generation)+ring.Epoch(node.RenewedAt))
}

// settleCacheEpochs gives each cache an epoch. A server may have outdated pages if it is new, has another address, or was no cache
// before. So may any server after the restore of a snapshot.
func (t *Txn) settleCacheEpochs() {
	has, had := t.state.hasCacheEpochs(), t.before.hasCacheEpochs()
	knowsPurges := t.before.info.Settings.Cache && t.info.Generation == t.before.info.Generation
	if !has && !had || has == had && knowsPurges && !t.nodes.isCopy && len(t.slots.old) == 0 {
		return
	}
	lowest := t.state.Slots.lowestEpochs()
	for _, known := range t.state.Nodes.List() {
		node, was := *known, t.before.Nodes.Get(known.ID())
		_, holdsSlots := lowest[node.Index]
		if was != nil && node.CacheEpoch == 0 { // it has registered again
			node.CacheEpoch, node.RenewedAt, node.IsUnused = was.CacheEpoch, was.RenewedAt, was.IsUnused
		}
		switch {
		case !has:
			node.CacheEpoch, node.RenewedAt, node.IsUnused = 0, 0, false
		case was == nil && knowsPurges:
			t.renewCache(&node)
			node.RenewedAt = 0 // a proxy that lacks this epoch does not use the node
		case !knowsPurges || api.HostPort(was.Registration.Address) != api.HostPort(node.Registration.Address):
			t.renewCache(&node)
		case !had && lowest[node.Index] != 0: // it keeps what it has stored below api.CacheEpochLevel
			node.CacheEpoch = lowest[node.Index]
		case !had:
			t.renewCache(&node)
		}
		node.IsUnused = node.IsUnused && !holdsSlots
		if node.CacheEpoch != known.CacheEpoch || node.IsUnused != known.IsUnused {
			t.nodes.set(node.Index, &node)
		}
	}
}

// lowestEpochs returns the lowest epoch among the slots of each node that holds any.
func (s *Slots) lowestEpochs() map[ring.NodeIndex]ring.Epoch {
	lowest := make(map[ring.NodeIndex]ring.Epoch)
	for _, slot := range s.each() {
		if epoch, isKnown := lowest[slot.Primary]; !isKnown || slot.Epoch < epoch {
			lowest[slot.Primary] = slot.Epoch
		}
	}
	return lowest
}
