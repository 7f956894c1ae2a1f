package ringstate

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Edits are changes to the number of replicas and to nodes that take effect together, in the order of these fields.
type Edits struct {
	// Replicas is the new number of replicas of each slot, 0 if it stays.
	Replicas int `json:"replicas,omitempty"`
	// IsAuto says that Replicas follows from the nodes. Otherwise an operator has chosen it, and it no longer follows them.
	IsAuto bool `json:"auto,omitempty"`

	Add     []api.Registration `json:"add,omitempty"` // nodes that are not registered yet
	Undrain []api.NodeID       `json:"undrain,omitempty"`
	Patch   []Patch            `json:"patch,omitempty"`
	Remove  []api.NodeID       `json:"remove,omitempty"`
	Drain   []api.NodeID       `json:"drain,omitempty"`
	Unpin   []string           `json:"unpin,omitempty"` // keys, as api.EncodeKey returns them
	Pin     []api.Pin          `json:"pin,omitempty"`
	Force   bool               `json:"force,omitempty"` // lose state that only the removed nodes have
}

// Refusal is an edit that cannot be made, and the reason.
type Refusal struct {
	Field   string // of Edits, in JSON
	Node    api.NodeID
	Problem *api.Problem
}

// Empty reports whether there are no edits.
func (e Edits) Empty() bool {
	return e.Replicas == 0 && len(e.Add)+len(e.Undrain)+len(e.Patch)+len(e.Remove)+len(e.Drain)+len(e.Unpin)+len(e.Pin) == 0
}

// Edit makes the edits that are possible, and lists the others. Nodes to be removed stay registered, but drain.
func (t *Txn) Edit(e Edits) (done Edits, refused []Refusal) {
	done.Force = e.Force
	ok := func(field string, node api.NodeID, problem *api.Problem) bool {
		if problem != nil {
			refused = append(refused, Refusal{Field: field, Node: node, Problem: problem})
		}
		return problem == nil
	}
	if e.Replicas != 0 && ok("replicas", "", t.setReplicas(e.Replicas)) {
		done.Replicas, done.IsAuto = e.Replicas, e.IsAuto
	}
	if done.Replicas != 0 && !e.IsAuto && t.info.Settings.AutoReplicas {
		t.changeSettings(func(next *api.Settings) { next.AutoReplicas = false })
	}
	for _, added := range e.Add {
		if ok("add", added.ID, e.add(t, added)) {
			done.Add = append(done.Add, added)
		}
	}
	for _, id := range e.Undrain {
		if ok("undrain", id, e.setDraining(t, id, false)) {
			done.Undrain = append(done.Undrain, id)
		}
	}
	for _, patch := range e.Patch {
		if _, _, problem := t.nodes.setPatch(patch); ok("patch", patch.Node, problem) {
			done.Patch = append(done.Patch, patch)
		}
	}
	for _, id := range e.Remove {
		if ok("remove", id, e.remove(t, id)) {
			done.Remove = append(done.Remove, id)
		}
	}
	for _, id := range e.Drain {
		if ok("drain", id, e.setDraining(t, id, true)) {
			done.Drain = append(done.Drain, id)
		}
	}
	for _, key := range e.Unpin {
		if t.Unpin(key) {
			done.Unpin = append(done.Unpin, key)
		}
	}
	for _, pin := range e.Pin {
		if ok("pin", pin.Node, t.state.Placement.pin(t, pin)) {
			done.Pin = append(done.Pin, pin)
		}
	}
	return done, refused
}

func (Edits) add(t *Txn, r api.Registration) *api.Problem {
	if t.state.Nodes.Get(r.ID) != nil {
		return api.NewProblem(api.CodeConflict, "node %s is registered already", api.Truncate(string(r.ID)))
	}
	r = t.admission().WithDefaults(r)
	if problem := r.Validate(); problem != nil {
		return problem
	}
	if problem := t.admission().Check(r); problem != nil {
		return problem
	}
	_, problem := t.nodes.add(r)
	return problem
}

func (Edits) setDraining(t *Txn, id api.NodeID, on bool) *api.Problem {
	known, problem := t.state.Nodes.Require(id)
	if problem != nil {
		return problem
	}
	if t.nodes.isLeaving(known.Index) {
		return api.NewProblem(api.CodeConflict, "node %s is also to be removed", id)
	}
	if known.Draining == on {
		t.nodes.setGoneSince(known, 0)
		return nil
	}
	return t.nodes.setDraining(known, on)
}

// remove marks a node as draining and leaving. The command removes it after its slots have moved to other nodes.
func (e Edits) remove(t *Txn, id api.NodeID) *api.Problem {
	known, problem := t.state.Nodes.Require(id)
	if problem != nil {
		return problem
	}
	if t.nodes.isLeaving(known.Index) {
		return nil
	}
	if problem := t.state.checkRemove(known, e.Force); problem != nil {
		return problem
	}
	t.nodes.supersedeExpiries(known)
	node := *known
	node.Draining = true
	node.Out = node.Out || t.info.Lends() // it does not get its slots back
	t.nodes.set(node.Index, &node)
	t.nodes.leaving = append(t.nodes.leaving, node.Index)
	return nil
}

func (e *nodeEditor) isLeaving(index ring.NodeIndex) bool { return slices.Contains(e.leaving, index) }

// removeLeaving removes the leaving nodes from the list of nodes.
func (t *Txn) removeLeaving() {
	for _, index := range t.nodes.leaving {
		if t.info.Lends() {
			t.slots.removeNode(t.state.Nodes.At(index)) // it may have lent slots on
		}
		t.removeNode(t.state.Nodes.At(index))
	}
}
