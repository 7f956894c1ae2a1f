package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
)

// Package ownership decides which configurations of a slot may follow each other. This file translates slots into its
// terms and back.

// noReplica is the primary of a slot that has none.
var noReplica = Replica{Node: ring.NoNode}

// config returns the slot's configuration.
func (s Slot) config() ownership.Config[Replica] {
	config := ownership.Config[Replica]{Epoch: s.Epoch, ISR: s.ISR, Primary: noReplica}
	for _, replica := range s.ISR {
		if replica.Node == s.Primary {
			config.Primary = replica
		}
	}
	return config
}

// with returns the slot with another configuration.
func (s Slot) with(config ownership.Config[Replica], kind SlotKind, proposer api.NodeID) Slot {
	s.Epoch, s.Primary, s.Kind, s.Proposer = config.Epoch, config.Primary.Node, kind, proposer
	s.ISR = append([]Replica{config.Primary}, config.Others()...)
	return s
}

// unassigned returns the slot without replicas.
func (s Slot) unassigned() Slot {
	return Slot{Epoch: s.Epoch + 1, Primary: ring.NoNode, Kind: KindVacate, Known: s.Known, WantedBy: s.WantedBy}
}

// isAsWanted reports whether the slot's replicas are those in its row of the want table, with the same primary. A slot
// without wanted replicas is as wanted.
func (s Slot) isAsWanted(row []ring.NodeIndex) bool {
	wanted := wantedIn(row)
	if len(wanted) == 0 {
		return true
	}
	if s.Primary != wanted[0] || len(s.ISR) != len(wanted) {
		return false
	}
	return !slices.ContainsFunc(s.ISR, func(r Replica) bool { return !slices.Contains(wanted, r.Node) })
}

// wantedIn returns a row of the want table without its vacant places, which are at the end.
func wantedIn(row []ring.NodeIndex) []ring.NodeIndex {
	if end := slices.Index(row, ring.NoNode); end >= 0 {
		return row[:end]
	}
	return row
}

// holds returns the slot's replica on a node, with whatever store.
func (s Slot) holds(index ring.NodeIndex) (Replica, bool) {
	i := slices.IndexFunc(s.ISR, func(r Replica) bool { return r.Node == index })
	if i < 0 {
		return noReplica, false
	}
	return s.ISR[i], true
}

// replica returns the node with its present store.
func (n *Node) replica() Replica { return Replica{Node: n.Index, Store: n.Registration.StoreID} }

// soleISR returns the in-sync set of a slot that only this node has.
func (n *Node) soleISR() []Replica { return []Replica{n.replica()} }

// clusterState returns what decisions about a slot depend on besides its configuration.
func (v View) clusterState(slot ring.Slot) ownership.ClusterState[Replica] {
	wanted := wantedIn(v.Slots.want.Row(slot))
	return ownership.ClusterState[Replica]{
		Replicas: v.info.Settings.Replicas, Registered: v.Nodes.registered, Up: v.Nodes.takesOver,
		Wanted: func(r Replica) bool { return slices.Contains(wanted, r.Node) },
		Missing: func(isr []Replica) (missing int) {
			for _, index := range wanted {
				missing += countIf(!slices.ContainsFunc(isr, func(r Replica) bool { return r.Node == index }))
			}
			return missing
		},
	}
}

// preferredPrimary returns a function that chooses the slot's next primary: the candidate that comes first among the
// wanted replicas, else the one with the lowest node index. Unsteady nodes come last.
func (v View) preferredPrimary(slot ring.Slot) func(candidates []Replica) Replica {
	return func(candidates []Replica) Replica {
		candidates = v.Nodes.preferSteady(candidates)
		for _, index := range wantedIn(v.Slots.want.Row(slot)) {
			if i := slices.IndexFunc(candidates, func(r Replica) bool { return r.Node == index }); i >= 0 {
				return candidates[i]
			}
		}
		return slices.MinFunc(candidates, func(a, b Replica) int { return int(a.Node) - int(b.Node) })
	}
}

// countIf returns 1 for true and 0 for false.
func countIf(yes bool) int {
	if yes {
		return 1
	}
	return 0
}
