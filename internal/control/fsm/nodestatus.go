package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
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
	Ended   bool           `json:"ended,omitempty"`  // the node's process has ended; needs StopsLevel
	Silent  bool           `json:"silent,omitempty"` // the node sends no beats, but its process may still run; needs SteadyLevel
	Reason  string         `json:"reason,omitempty"`
}

func (c Status) apply(t *txn) *api.Problem {
	upOrDown := false // a node went down or came back
	var down []*Change
	for _, transition := range c.Transitions {
		known := t.state.Node(transition.Node)
		if known == nil || known.Session != transition.Session || known.Status == transition.Status {
			continue
		}
		if t.state.Level >= api.CacheLevel && t.state.DisplacedBy(known) != nil {
			continue
		}
		node := *known
		node.Status, node.Since, node.Unchecked = transition.Status, t.header.Time, false
		isDown := transition.Status == api.NodeDown
		node.Held = node.Held && isDown
		node.Out = node.Out && isDown
		node.Left = transition.Left && isDown
		node.Unsteady = node.Unsteady || t.state.makesUnsteady(transition)
		t.setNode(node.Index, &node)
		wasDown := known.Status == api.NodeDown
		upOrDown = upOrDown || wasDown != isDown
		switch {
		case isDown && t.state.HandsOver():
			down = append(down, transition.recordDown(t))
		case isDown:
			transition.nodeDown(t, &node)
		case wasDown && transition.Status == api.NodeUp && t.state.HandsOver():
			t.nodeBackManaged(known)
		case (wasDown || known.Unchecked && !t.state.isJoining(node.id())) && transition.Status == api.NodeUp:
			t.nodeBack(&node)
		default:
			t.cause = string(transition.Status) + " " + string(transition.Node)
		}
	}
	if upOrDown && t.state.HandsOver() {
		c.failOver(t, down)
	}
	return nil
}

// ended returns the nodes that are down because their processes have ended.
func (c Status) ended(s *State) (nodes []ring.NodeIndex) {
	for _, transition := range c.Transitions {
		node := s.Node(transition.Node)
		if transition.Ended && node != nil && node.Session == transition.Session && node.Status == api.NodeDown {
			nodes = append(nodes, node.Index)
		}
	}
	return nodes
}

// recordDown records that a node of a managed cluster is down. Failover follows after the whole batch, when it is known
// which other nodes are down too.
func (tr Transition) recordDown(t *txn) *Change {
	change := t.addChange(tr.changeKind(), tr.Node, api.ChangeDone)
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
func (tr Transition) nodeDown(t *txn, node *Node) {
	status, fate := t.state.fateOfSlots(node)
	if node.ResetsOnDown() {
		t.supersedeJoins(tr.Node) // its return adds one
		t.stopAwaiting(node)      // its state may be lost
	}
	t.addChange(tr.changeKind(), tr.Node, status).Detail = tr.Reason + fate
}

// fateOfSlots returns whether the slots of a node that has just gone down need a plan, and words for the history if they wait.
func (s *State) fateOfSlots(node *Node) (api.ChangeStatus, string) {
	const waits = "; its slots wait for it"
	switch {
	case !node.ResetsOnDown():
		return api.ChangeDone, waits
	case node.Away:
		return api.ChangeDone, ""
	case s.keepsSlotsForMaintenance(node):
		return api.ChangePending, waits + " until its maintenance ends"
	case s.CanLend(node):
		return api.ChangeDone, ""
	case s.Lends() && !s.nodes.otherAvailable(node):
		return api.ChangeDone, waits + ", or for another node"
	default:
		return api.ChangePending, ""
	}
}

// nodeBack records that a node came back. If its slots were given away, or it drains, the ring is planned again.
func (t *txn) nodeBack(node *Node) {
	t.supersedeExpiries(node)
	isStillAway := node.Draining && node.Away
	needsPlan := node.ResetsOnDown() || node.Draining || t.state.Lends() && t.state.hasSlotsWithoutStandIn()
	change := t.addJoin("return", node.Registration.ID, needsPlan && !isStillAway)
	if !needsPlan && change.Detail == "" {
		change.Detail = "its slots had waited for it"
	}
}

// hasSlotsWithoutStandIn reports whether slots are on no node, or on one that is away.
func (s *State) hasSlotsWithoutStandIn() bool {
	for _, slot := range s.slots.each() {
		if node := s.NodeAt(slot.Primary); node == nil || node.Away {
			return true
		}
	}
	return false
}

// nodeBackManaged is nodeBack in a managed cluster. It takes the node as it was before, because that says
// whether it still has its share of the ring.
func (t *txn) nodeBackManaged(was *Node) {
	t.supersedeExpiries(was)
	t.addJoin("return", was.Registration.ID, was.needsPlan() || t.state.hasVacancyFor(was))
}

// hasVacancyFor reports whether a slot has too few wanted replicas, and the node could be one more: a plan was made while it was down.
func (s *State) hasVacancyFor(node *Node) bool {
	if !s.ChecksDisks() { // members below that level make no plan
		return false
	}
	for number := range s.slots.each() {
		if wanted := s.Wanted(number); 0 < len(wanted) && len(wanted) < s.Settings.Replicas && !slices.Contains(wanted, node.Index) {
			return true
		}
	}
	return false
}

// failOver fails over the slots of all nodes that are down, and adds the numbers to the changes that recorded these
// nodes as down.
func (c Status) failOver(t *txn, down []*Change) {
	stopped := noneStopped
	if c.anyLeft() && t.state.Settings.State == api.StateManaged && t.state.Level >= StopsLevel {
		stopped = t.state.nodes.stopped // the nodes that take over may be stopping, too
	}
	moved, stranded := t.failOver(t.state.nodes.up, stopped)
	t.removeEnded(c.ended(&t.state))
	for _, change := range down {
		index := t.state.Node(change.Node).Index
		change.Progress = api.Progress{Done: moved[index], Total: moved[index]}
		change.Detail = joinDetail(change.Detail, fmt.Sprintf("%d slots went to replicas in sync, %d wait for it", moved[index], stranded[index]))
	}
}

func (c Status) anyLeft() bool {
	return slices.ContainsFunc(c.Transitions, func(tr Transition) bool { return tr.Left })
}
