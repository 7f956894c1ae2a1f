package ringstate

import "github.com/stead-io/stead/api"

// applyForDisk is apply for a command of the leader. It neither takes over nor ends the drain of an operator.
func (c Drain) applyForDisk(t *Txn, known *Node) *api.Problem {
	if known.Draining == c.On || !c.On && !known.DiskFull {
		t.changes.Note = "nothing to change"
		return nil
	}
	if problem := t.nodes.setDraining(known, c.On); problem != nil {
		return problem
	}
	kind, detail := "undrain", "its disks have room again"
	if c.On {
		kind, detail = "drain", "a disk of the node is nearly full"
		t.nodes.setDiskFull(t.state.Nodes.Get(c.Node), true)
	}
	t.changes.Add(kind, c.Node, api.ChangePending).Detail = detail
	return nil
}

// setDiskFull sets whether the leader has drained a node, and may end the drain.
func (e *nodeEditor) setDiskFull(known *Node, on bool) {
	if known.DiskFull != on {
		node := *known
		node.DiskFull = on
		e.set(node.Index, &node)
	}
}
