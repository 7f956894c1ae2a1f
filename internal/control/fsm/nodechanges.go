package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// Drain requests that all slots of a node move to other nodes. With On false the node may hold slots again.
type Drain struct {
	Node api.NodeID `json:"node"`
	On   bool       `json:"on"`
	// DiskFull says that the leader requests this because of the node's disks. It needs FullDisksLevel.
	DiskFull bool `json:"disk_full,omitempty"`
}

func (c Drain) apply(t *txn) *api.Problem {
	known, problem := t.state.nodes.require(c.Node)
	if problem != nil {
		return problem
	}
	if c.DiskFull {
		return c.applyForDisk(t, known)
	}
	if known.Draining == c.On {
		t.setDiskFull(known, false) // from now on, the drain is the operator's
		t.result.Note = "nothing to change"
		return nil
	}
	if problem := t.setDraining(known, c.On); problem != nil {
		return problem
	}
	if c.On {
		t.addChange("drain", c.Node, api.ChangePending)
	} else {
		t.addJoin("undrain", c.Node, true)
	}
	return nil
}

// EmptiesNode reports whether the change may end only when its node holds no slot.
func (c *Change) EmptiesNode() bool { return c.Kind == "drain" || c.Kind == "evict" }

// drains reports whether the change, or an edit of its plan, empties a node.
func (c *Change) drains(id api.NodeID) bool {
	return c.EmptiesNode() && c.Node == id || slices.Contains(strings.Split(c.Words, ", "), "drain "+string(id))
}

// setDraining sets whether a node is draining. It refuses to drain a node that holds slots if no other node can take
// them.
func (t *txn) setDraining(known *Node, on bool) *api.Problem {
	if on && t.state.holdsAny(known) && !t.state.nodes.otherAvailable(known) {
		return api.NewProblem(api.CodeLastNode, "no other node could take the slots of %s", known.Registration.ID).
			WithNext("register another node first; or, to give up its state: stead nodes remove %s --force", known.Registration.ID)
	}
	t.supersedeExpiries(known)
	node := *known
	node.Draining, node.DiskFull = on, false
	t.setNode(node.Index, &node)
	return nil
}

// Patch changes the weight or the zone of a node.
type Patch struct {
	Node  api.NodeID    `json:"node"`
	Patch api.NodePatch `json:"patch"`
}

func (c Patch) apply(t *txn) *api.Problem {
	was, is, problem := t.setPatch(c)
	if problem != nil {
		return problem
	}
	if was.Weight == is.Weight && was.Zone == is.Zone {
		t.result.Note = "nothing to change"
		return nil
	}
	kind := "zone"
	if was.Weight != is.Weight {
		kind = "weight"
	}
	t.addChange(kind, c.Node, api.ChangePending).Detail = fmt.Sprintf("weight %d, zone %q", is.Weight, is.Zone)
	return nil
}

// setPatch changes the weight and the zone of a node, and returns its registration before and after.
func (t *txn) setPatch(c Patch) (was, is api.Registration, problem *api.Problem) {
	known, problem := t.state.nodes.require(c.Node)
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
		t.setNode(node.Index, &node)
	}
	return was, is, nil
}

// Rebalance requests an even ring, for which slots of any node that is up may move.
type Rebalance struct{}

func (Rebalance) apply(t *txn) *api.Problem {
	if !t.state.nodes.otherAvailable(nil) {
		return api.NewProblem(api.CodeNoNodes, "no node can take slots").WithNext("start a node, or undrain one")
	}
	t.addChange("rebalance", "", api.ChangePending)
	return nil
}

// Schedulable reports whether the node may be given slots.
func (n *Node) Schedulable() bool { return !n.Draining && n.Status != api.NodeDown && !n.Unchecked }

// holdsAny reports whether the node is the primary of a slot or, in a managed cluster, in sync in one.
func (s *State) holdsAny(node *Node) bool {
	if s.HandsOver() {
		return s.SlotsInSync()[node.Index] > 0
	}
	return s.SlotsHeld()[node.Index] > 0
}
