package ringstate

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// A service may have data from before Stead. Its node says so when it registers, and is admitted only if no other node would serve the
// keys of that data:
//
//   - A service with hooks can export its data. So its node gets the slots that it holds at once, and they move like any others.
//   - Files are in no log until they are imported, so a replica would lack them. Their node stays the only one until then.

// CheckOldData refuses a registration that would hide data from before Stead. The leader calls it too, because members below
// api.HoldingsLevel would ignore the fields.
func (v View) CheckOldData(r api.Registration) *api.Problem {
	if (len(r.Holds) > 0 || r.Unimported) && v.info.Level < api.HoldingsLevel {
		return api.NewProblem(api.CodeUnsupported, "a node with data from before Stead needs level %d, the cluster is at level %d",
			api.HoldingsLevel, v.info.Level).
			WithNext("finish the upgrade, and start the node again: stead doctor says what the cluster waits for")
	}
	return cmp.Or(v.checkHolds(r), v.Nodes.checkUnimported(r))
}

func (v View) checkHolds(r api.Registration) *api.Problem {
	if len(r.Holds) == 0 {
		return nil
	}
	if last := slices.Max(r.Holds); int(last) >= v.Slots.Count() {
		return api.NewProblem(api.CodeRingGeometry, "there is no slot %d: the ring has %d slots", last, v.Slots.Count()).InField("holds")
	}
	if v.info.Settings.State != api.StateHooks {
		return api.NewProblem(api.CodeExistingData, "with state %s, the cluster cannot take over state that no record has written", v.info.Settings.State).
			InField("holds").WithNext("start the service without that data, and send the data to it through a proxy")
	}
	taken := slices.DeleteFunc(slices.Clone(r.Holds), func(number ring.Slot) bool {
		slot := v.Slots.At(number)
		return slot.isFree() || v.Nodes.At(slot.Primary).ID() == r.ID
	})
	if len(taken) == 0 {
		return nil
	}
	return api.NewProblem(api.CodeExistingData, "other nodes already have %d of these slots, such as slot %d", len(taken), taken[0]).InField("holds").
		WithNext("start the service without the data, and send the data through a proxy; or start this node first in a new cluster, with an " +
			"empty --data-dir, once the service has each key in the slot that stead ring locate names there. If the service is empty, but exports something for an empty slot, add --assume-empty")
}

// isFree reports whether no node has the slot, and none may report that it has.
func (s Slot) isFree() bool { return s.Primary == ring.NoNode && !s.Recovering() }

func (n *Nodes) checkUnimported(r api.Registration) *api.Problem {
	others := n.Count() - countIf(n.Has(r.ID))
	switch {
	case others == 0:
		return nil
	case r.Unimported:
		return api.NewProblem(api.CodeExistingData, "the cluster has other nodes, which would serve the keys of such files as empty").InField("unimported").
			WithNext("move the files to another directory, start the node, and bring them into the cluster with stead import; " +
				"if a database belongs to no key, name it in --local")
	case n.Count() == 1 && n.List()[0].Registration.Unimported:
		return api.NewProblem(api.CodeExistingData, "node %s has files from before Stead, whose keys this node would serve as empty", n.List()[0].ID()).
			WithNext("bring the files that its log names into the cluster with stead import, or move them away; then start this node again")
	}
	return nil
}

// assignHeld gives a node the free slots whose state its service has. They are also wanted there, so that the next plan moves few of them.
func (t *Txn) assignHeld(node *Node, held []ring.Slot) {
	row := slices.Repeat([]ring.NodeIndex{ring.NoNode}, t.info.Settings.Replicas)
	row[0] = node.Index
	for _, number := range held {
		if t.state.Slots.At(number).isFree() {
			t.slots.setWant(number, row, 0)
			t.assignAlone(number, node)
		}
	}
}
