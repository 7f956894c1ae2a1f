package ringstate

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// nodeEditor changes the nodes during one command, and remembers their previous entries in the ring.
type nodeEditor struct {
	before, state View
	changes       *history.Recorder

	isCopy  bool // the list of nodes is no longer shared with the state before
	old     map[ring.NodeIndex]ring.Node
	leaving []ring.NodeIndex // nodes to remove at the end of this command
}

// set puts a node at an index; nil frees the index.
func (e *nodeEditor) set(index ring.NodeIndex, node *Node) {
	if !e.isCopy {
		e.state.Nodes.byIndex = slices.Clone(e.state.Nodes.byIndex)
		e.isCopy = true
	}
	for int(index) >= len(e.state.Nodes.byIndex) {
		e.state.Nodes.byIndex = append(e.state.Nodes.byIndex, nil)
	}
	if e.old == nil {
		e.old = make(map[ring.NodeIndex]ring.Node)
	}
	old := e.state.Nodes.byIndex[index]
	if _, recorded := e.old[index]; !recorded {
		e.old[index] = e.before.ringNode(old)
	}
	e.state.Nodes.awaited += countIf(node.awaited()) - countIf(old.awaited())
	if node.slotNode() != old.slotNode() {
		e.state.Slots.slotsIndex = e.state.info.Index
	}
	e.state.Slots.planIndex = e.state.info.Index
	e.state.Nodes.byIndex[index] = node
}

// add adds a node that is not registered yet.
func (e *nodeEditor) add(r api.Registration) (*Node, *api.Problem) {
	index := ring.NodeIndex(len(e.state.Nodes.byIndex))
	if len(e.state.Nodes.byID) < len(e.state.Nodes.byIndex) {
		index = ring.NodeIndex(slices.Index(e.state.Nodes.byIndex, nil))
	}
	if index >= ring.NoNode {
		return nil, api.NewProblem(api.CodeOverloaded, "the ring already has the maximum of %d nodes", ring.NoNode)
	}
	node := &Node{
		Index: index, Registration: r, Session: e.newSession(),
		Status: api.NodeUp, Since: e.state.info.Clock, Registered: e.state.info.Clock,
	}
	if e.awaitsCheck(nil, r) {
		node.Status, node.Unchecked = api.NodeSuspect, true
	}
	node.keepMark(nil)
	i, _ := e.state.Nodes.search(r.ID)
	e.set(index, node)
	e.state.Nodes.byID = slices.Insert(slices.Clone(e.state.Nodes.byID), i, uint16(index))
	e.state.Nodes.removed = e.state.Nodes.removed.without(r)
	return node, nil
}

// newSession returns the ID of a new session. It counts as an update of the slots feed, so that the node itself
// receives one: whatever the feed contains from then on is meant for the new session.
func (e *nodeEditor) newSession() api.SessionID {
	e.state.Slots.slotsIndex = e.state.info.Index
	return api.SessionID(fmt.Sprintf("%d-%d", e.state.info.Generation, e.state.info.Index))
}

// supersedeExpiries marks a node's held and pending expiries as superseded: the node came back, or an operator decided what
// happens to its slots.
func (e *nodeEditor) supersedeExpiries(node *Node) {
	id := node.Registration.ID
	for _, change := range e.before.history.HeldChanges() {
		if change.Node == id {
			e.changes.Supersede(change)
		}
	}
	if node.Maintenance == 0 && !e.state.info.HandsOver() && !e.state.info.Lends() {
		return // members below api.CacheLevel leave such an expiry to the next plan
	}
	var ended []api.ChangeID
	for _, change := range e.before.history.Pending() {
		if change.Node == id && change.IsExpiry() {
			e.changes.Supersede(change)
			ended = append(ended, change.ID)
		}
	}
	e.changes.EndPending(ended)
}

// previous returns the previous values of the entries that have changed.
func (e *nodeEditor) previous() (entries []ring.NodeEntry) {
	for _, index := range slices.Sorted(maps.Keys(e.old)) {
		if old := e.old[index]; old != e.state.ringNode(e.state.Nodes.At(index)) {
			entries = append(entries, ring.NodeEntry{Index: index, Node: old})
		}
	}
	return entries
}
