package ringstate

import "github.com/stead-io/stead/api"

// In a service with sessions, proxies choose nodes by their weights, and not by slots. So the ring has each node's weight and on_down. The
// slots go on as in any service of mode none, for the ids that were issued before the setting.

// CheckSessionsLevel refuses the setting sessions, which members and proxies of an earlier version would ignore.
func CheckSessionsLevel(sessions api.Sessions, level int) *api.Problem {
	if sessions == "" || level >= api.SessionsLevel {
		return nil
	}
	return api.NewProblem(api.CodeUnsupported, "it needs level %d, the cluster is at level %d", api.SessionsLevel, level).InField("sessions")
}

// renewEntries records the entries of all nodes, which the setting sessions changes.
func (e *nodeEditor) renewEntries() {
	for _, node := range e.state.Nodes.List() {
		e.set(node.Index, node)
	}
}

// checkRemoveWithSessions refuses to remove a node whose sessions must stay, until it is drained. It can have sessions without a slot.
func (v View) checkRemoveWithSessions(known *Node) *api.Problem {
	if !v.info.Settings.HasSessions() || known.ResetsOnDown() || known.Draining {
		return nil
	}
	return api.NewProblem(api.CodeLastCopy, "node %s may have sessions", known.ID()).
		WithNext("drain it first (stead nodes drain %s), or remove it with --force (force=lossy), which ends them", known.ID())
}
