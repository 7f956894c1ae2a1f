package ringstate

import "github.com/stead-io/stead/api"

// stead nodes sync keeps the nodes of a source equal to a list of servers. It decides by itself, and writes with If-Match. So whatever takes a
// node or a drain away from it is a change in the history.

// StaysDown reports whether the node is down, and only its source can bring it back. Its check would pass for any server that has got its
// address.
func (n *Node) StaysDown() bool { return n.Status == api.NodeDown && n.UnlistedSince != 0 }

// applyForSource is apply for a node that is missing from its source. It does not take over the drain of an operator.
func (c Drain) applyForSource(t *Txn, known *Node) *api.Problem {
	if known.Registration.Source() == "" {
		return api.NewProblem(api.CodeConflict, "node %s has no source from which it could be gone", c.Node).InField("reason")
	}
	if known.Draining {
		t.changes.Note = "nothing to change"
		return nil
	}
	if problem := t.state.checkDrain(known); problem != nil {
		return problem
	}
	t.drainGone(known)
	return nil
}

// drainGone drains a node that is missing from its source. If no other node can take its slots yet, they stay until one can.
func (t *Txn) drainGone(known *Node) {
	if known.Draining {
		return
	}
	t.nodes.markDraining(known, true)
	t.nodes.setGoneSince(t.state.Nodes.Get(known.ID()), t.info.Clock)
	t.changes.Add("drain", known.ID(), api.ChangePending).Detail = "it is gone from " + known.Registration.Source()
}

// setGoneSince sets since when a node drains because it is missing from its source. With 0, the drain is an operator's.
func (e *nodeEditor) setGoneSince(known *Node, since int64) {
	if known.GoneSince != since {
		node := *known
		node.GoneSince = since
		e.set(node.Index, &node)
	}
}

// yieldsTo reports whether a node gives its address up to a registration. Two servers can swap addresses while both pass their checks.
func (a Admission) yieldsTo(node *Node, r api.Registration) bool {
	return a.info.Level >= api.SourceLevel && r.Source() != "" && r.Source() == node.Registration.Source()
}

// displace marks the node as down whose address a registration takes. Its requests would reach another server.
func (t *Txn) displace(r api.Registration) {
	for _, other := range t.state.Nodes.List() {
		hasAddress := other.ID() != r.ID && api.HostPort(other.Registration.Address) == api.HostPort(r.Address)
		if hasAddress && t.admission().yieldsTo(other, r) {
			down := Transition{Node: other.ID(), Session: other.Session, Status: api.NodeDown, Reason: "node " + string(r.ID) + " has its address"}
			_ = Status{Transitions: []Transition{down}}.apply(t) // it refuses nothing
		}
	}
}
