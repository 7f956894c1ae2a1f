package ringstate

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// Drain requests that all slots of a node move to other nodes. With On false the node may hold slots again.
type Drain struct {
	Node api.NodeID `json:"node"`
	On   bool       `json:"on"`
	// DiskFull says that the leader requests this because of the node's disks.
	DiskFull bool `json:"disk_full,omitempty"`
	// Gone says that the node is to be drained because it is missing from its source.
	Gone bool `json:"gone,omitempty"`
}

func (c Drain) apply(t *Txn) *api.Problem {
	known, problem := t.state.Nodes.Require(c.Node)
	if problem != nil {
		return problem
	}
	if c.DiskFull {
		return c.applyForDisk(t, known)
	}
	if c.Gone {
		return c.applyForSource(t, known)
	}
	if c.On && known.GoneSince != 0 {
		t.nodes.setGoneSince(known, 0)
		t.changes.Add("drain", c.Node, api.ChangeDone).Detail = "it stays drained if its source lists it again"
		return nil
	}
	if known.Draining == c.On {
		t.nodes.setDiskFull(known, false) // from now on, the drain is the operator's
		t.changes.Note = "nothing to change"
		return nil
	}
	if problem := t.nodes.setDraining(known, c.On); problem != nil {
		return problem
	}
	if c.On {
		t.changes.Add("drain", c.Node, api.ChangePending)
	} else {
		t.changes.AddJoin("undrain", c.Node, true)
	}
	return nil
}

// setDraining sets whether a node is draining, unless checkDrain refuses that.
func (e *nodeEditor) setDraining(known *Node, on bool) *api.Problem {
	if on {
		if problem := e.state.checkDrain(known); problem != nil {
			return problem
		}
	}
	e.markDraining(known, on)
	return nil
}

// checkDrain refuses to drain a node that holds slots if no other node can take them.
func (v View) checkDrain(known *Node) *api.Problem {
	if !v.holdsAny(known) || v.Nodes.otherAvailable(known) {
		return nil
	}
	return api.NewProblem(api.CodeLastNode, "no other node could take the slots of %s", known.Registration.ID).
		WithNext("register another node first; or, to give up its state: stead nodes remove %s --force", known.Registration.ID)
}

func (e *nodeEditor) markDraining(known *Node, on bool) {
	e.supersedeExpiries(known)
	node := *known
	node.Draining, node.DiskFull, node.GoneSince = on, false, 0
	e.set(node.Index, &node)
}

// Patch changes the weight or the zone of a node.
type Patch struct {
	Node  api.NodeID    `json:"node"`
	Patch api.NodePatch `json:"patch"`
}

func (c Patch) apply(t *Txn) *api.Problem {
	was, is, problem := t.nodes.setPatch(c)
	if problem != nil {
		return problem
	}
	if was.Weight == is.Weight && was.Zone == is.Zone {
		t.changes.Note = "nothing to change"
		return nil
	}
	kind := "zone"
	if was.Weight != is.Weight {
		kind = "weight"
	}
	t.changes.Add(kind, c.Node, api.ChangePending).Detail = fmt.Sprintf("weight %d, zone %q", is.Weight, is.Zone)
	return nil
}

// setPatch changes the weight and the zone of a node, and returns its registration before and after.
func (e *nodeEditor) setPatch(c Patch) (was, is api.Registration, problem *api.Problem) {
	known, problem := e.state.Nodes.Require(c.Node)
	if problem != nil {
		return was, is, problem
	}
	was, is = known.Registration, known.Registration
	if c.Patch.Zone != nil {
		is.Zone = *c.Patch.Zone
	}
	if c.Patch.Weight != nil {
		is.Weight = *c.Patch.Weight
	}
	if problem := is.Validate(); problem != nil {
		return was, is, problem
	}
	if was.Weight != is.Weight || was.Zone != is.Zone {
		node := *known
		node.Registration = is
		e.set(node.Index, &node)
	}
	return was, is, nil
}

// Rebalance requests an even ring, for which slots of any node that is up may move.
type Rebalance struct{}

func (Rebalance) apply(t *Txn) *api.Problem {
	if !t.state.Nodes.otherAvailable(nil) {
		return api.NewProblem(api.CodeNoNodes, "no node can take slots").WithNext("start a node, or undrain one")
	}
	t.changes.Add("rebalance", "", api.ChangePending)
	return nil
}

// Schedulable reports whether the node may be given slots.
func (n *Node) Schedulable() bool { return !n.Draining && n.Status != api.NodeDown && !n.Unchecked }

// holdsAny reports whether the node is the primary of a slot or, in a managed cluster, in sync in one.
func (v View) holdsAny(node *Node) bool {
	if v.info.HandsOver() {
		return v.Slots.InSync()[node.Index] > 0
	}
	return v.Slots.Held()[node.Index] > 0
}
