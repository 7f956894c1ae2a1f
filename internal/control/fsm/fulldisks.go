package fsm

import "github.com/stead-io/stead/api"

// FullDisksLevel is the level from which on the leader drains nodes whose disks are nearly full.
const FullDisksLevel = 10

// applyForDisk is apply for a command of the leader. It neither takes over nor ends the drain of an operator.
func (c Drain) applyForDisk(t *txn, known *Node) *api.Problem {
	if known.Draining == c.On || !c.On && !known.DiskFull {
		t.result.Note = "nothing to change"
		return nil
	}
	if problem := t.setDraining(known, c.On); problem != nil {
		return problem
	}
	kind, detail := "undrain", "its disks have room again"
	if c.On {
		kind, detail = "drain", "a disk of the node is nearly full"
		t.setDiskFull(t.state.Node(c.Node), true)
	}
	t.addChange(kind, c.Node, api.ChangePending).Detail = detail
	return nil
}

// setDiskFull sets whether the leader has drained a node, and may end the drain.
func (t *txn) setDiskFull(known *Node, on bool) {
	if known.DiskFull != on {
		node := *known
		node.DiskFull = on
		t.setNode(node.Index, &node)
	}
}
