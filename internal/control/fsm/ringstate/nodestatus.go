package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Status holds the status transitions that liveness found, in one batch.
type Status struct {
	Transitions []Transition `json:"transitions"`
}

// Transition is the new status of a node. It is ignored if the node has another session by now.
type Transition struct {
	Node    api.NodeID     `json:"node"`
	Session api.SessionID  `json:"session"`
	Status  api.NodeStatus `json:"status"`
	Left    bool           `json:"left,omitempty"`   // the node announced that it stops
	Ended   bool           `json:"ended,omitempty"`  // the node's process has ended
	Silent  bool           `json:"silent,omitempty"` // the node sends no beats, but its process may still run
	Reason  string         `json:"reason,omitempty"`
}

func (c Status) apply(t *Txn) *api.Problem {
	upOrDown := false // a node went down or came back
	var down []*history.Change
	for _, transition := range c.Transitions {
		known := t.state.Nodes.Get(transition.Node)
		if known == nil || known.Session != transition.Session || known.Status == transition.Status {
			continue
		}
		if known.StaysDown() || t.info.Level >= api.CacheLevel && t.state.Nodes.DisplacedBy(known) != nil {
			continue
		}
		node := *known
		node.Status, node.Since, node.Unchecked = transition.Status, t.info.Clock, false
		isDown := transition.Status == api.NodeDown
		node.Held = node.Held && isDown
		node.Out = node.Out && isDown
		node.Left = transition.Left && isDown
		node.Unsteady = node.Unsteady || t.state.makesUnsteady(transition)
		t.nodes.set(node.Index, &node)
		wasDown := known.Status == api.NodeDown
		upOrDown = upOrDown || wasDown != isDown
		switch {
		case isDown && t.info.HandsOver():
			down = append(down, transition.recordDown(t))
		case isDown:
			transition.nodeDown(t, &node)
		case wasDown && transition.Status == api.NodeUp && t.info.HandsOver():
			t.nodeBackManaged(known)
		case (wasDown || known.Unchecked && !t.state.history.IsJoining(node.ID())) && transition.Status == api.NodeUp:
			t.nodeBack(&node)
		case known.MissedPlan && transition.Status == api.NodeUp && !t.info.HandsOver():
			t.changes.AddJoin("return", node.ID(), true).Detail = "it was suspect during the last plan"
		default:
			t.changes.Cause = string(transition.Status) + " " + string(transition.Node)
		}
	}
	if upOrDown && t.info.HandsOver() {
		c.failOver(t, down)
	}
	return nil
}

// ended returns the nodes that are down because their processes have ended.
func (c Status) ended(s View) (nodes []ring.NodeIndex) {
	for _, transition := range c.Transitions {
		node := s.Nodes.Get(transition.Node)
		if transition.Ended && node != nil && node.Session == transition.Session && node.Status == api.NodeDown {
			nodes = append(nodes, node.Index)
		}
	}
	return nodes
}

// recordDown records that a node of a managed cluster is down. Failover follows after the whole batch, when it is known
// which other nodes are down too.
func (tr Transition) recordDown(t *Txn) *history.Change {
	change := t.changes.Add(tr.changeKind(), tr.Node, api.ChangeDone)
	change.Detail = tr.Reason
	return change
}

// changeKind is "leave" for a node that stopped on purpose, which the eviction governor does not count.
func (tr Transition) changeKind() string {
	if tr.Left {
		return "leave"
	}
	return "expire"
}

// nodeDown records that a node is down whose slots can only wait for it or begin empty on other nodes.
func (tr Transition) nodeDown(t *Txn, node *Node) {
	status, fate := t.state.fateOfSlots(node)
	if !t.state.mentionsSlotsOf(node) {
		fate = ""
	}
	if node.ResetsOnDown() {
		t.changes.SupersedeJoins(tr.Node) // its return adds one
		t.stopAwaiting(node)              // its state may be lost
	}
	t.changes.Add(tr.changeKind(), tr.Node, status).Detail = tr.Reason + fate
}

// fateOfSlots returns whether the slots of a node that has just gone down need a plan, and words for the history if they wait.
func (v View) fateOfSlots(node *Node) (api.ChangeStatus, string) {
	const waits = "; its slots wait for it"
	switch {
	case !node.ResetsOnDown():
		return api.ChangeDone, waits
	case node.Away:
		return api.ChangeDone, ""
	case v.keepsSlotsForMaintenance(node):
		return api.ChangePending, waits + " until its maintenance ends"
	case v.CanLend(node):
		return api.ChangeDone, ""
	case v.info.Lends() && !v.Nodes.otherAvailable(node):
		return api.ChangeDone, waits + ", or for another node"
	default:
		return api.ChangePending, ""
	}
}

// nodeBack records that a node came back. If its slots were given away, or it drains, the ring is planned again.
func (t *Txn) nodeBack(node *Node) {
	t.nodes.supersedeExpiries(node)
	isStillAway := node.Draining && node.Away
	needsPlan := node.ResetsOnDown() || node.Draining || t.info.Lends() && t.state.hasSlotsWithoutStandIn()
	change := t.changes.AddJoin("return", node.Registration.ID, needsPlan && !isStillAway)
	if !needsPlan && change.Detail == "" && t.state.mentionsSlotsOf(node) {
		change.Detail = "its slots had waited for it"
	}
}

// mentionsSlotsOf reports whether the history says what happens to a node's slots. Below api.CacheLevel it does so even if the node has
// none, because all members must write the same words.
func (v View) mentionsSlotsOf(node *Node) bool {
	for _, slot := range v.Slots.each() {
		if slot.Primary == node.Index {
			return true
		}
	}
	return v.info.Level < api.CacheLevel
}

// hasSlotsWithoutStandIn reports whether slots are on no node, or on one that is away.
func (v View) hasSlotsWithoutStandIn() bool {
	for _, slot := range v.Slots.each() {
		if node := v.Nodes.At(slot.Primary); node == nil || node.Away {
			return true
		}
	}
	return false
}

// nodeBackManaged is nodeBack in a managed cluster. It takes the node as it was before, because that says
// whether it still has its share of the ring.
func (t *Txn) nodeBackManaged(was *Node) {
	t.nodes.supersedeExpiries(was)
	t.changes.AddJoin("return", was.Registration.ID, was.needsPlan() || t.state.hasVacancyFor(was))
}

// hasVacancyFor reports whether a slot has too few wanted replicas, and the node could be one more: a plan was made while it was down.
func (v View) hasVacancyFor(node *Node) bool {
	if !v.info.ChecksDisks() { // members below that level make no plan
		return false
	}
	for number := range v.Slots.each() {
		if wanted := v.Slots.Wanted(number); 0 < len(wanted) && len(wanted) < v.info.Settings.Replicas && !slices.Contains(wanted, node.Index) {
			return true
		}
	}
	return false
}

// failOver fails over the slots of all nodes that are down, and adds the numbers to the changes that recorded these
// nodes as down.
func (c Status) failOver(t *Txn, down []*history.Change) {
	stopped := noneStopped
	if c.anyLeft() && t.info.Settings.State == api.StateManaged && t.info.Level >= clusterinfo.StopsLevel {
		stopped = t.state.Nodes.stopped // the nodes that take over may be stopping, too
	}
	moved, stranded := t.failOver(t.state.Nodes.up, stopped)
	t.slots.removeEnded(c.ended(t.state))
	for _, change := range down {
		index := t.state.Nodes.Get(change.Node).Index
		change.Progress = api.Progress{Done: moved[index], Total: moved[index]}
		change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("%d slots went to replicas in sync, %d wait for it", moved[index], stranded[index]))
	}
}

func (c Status) anyLeft() bool {
	return slices.ContainsFunc(c.Transitions, func(tr Transition) bool { return tr.Left })
}
