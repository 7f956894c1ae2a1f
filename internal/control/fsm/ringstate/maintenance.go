package ringstate

import (
	"time"

	"github.com/stead-io/stead/api"
)

// Maintenance announces that a node will be absent for a while. Until then its slots stay assigned to it, even if it
// resets when it is down. A duration of 0 ends the maintenance.
type Maintenance struct {
	Node api.NodeID   `json:"node"`
	For  api.Duration `json:"for"`
}

func (c Maintenance) apply(t *Txn) *api.Problem {
	known, problem := t.state.Nodes.Require(c.Node)
	if problem != nil {
		return problem
	}
	if problem := api.ValidateMaintenance(c.For); problem != nil {
		return problem
	}
	now := t.info.Time()
	if c.For == 0 && !known.Maintained(now) {
		t.changes.Note = "the node is in no maintenance"
		return nil
	}
	node := *known
	node.Maintenance = now.Add(time.Duration(c.For)).UnixMilli()
	t.nodes.set(node.Index, &node)
	change := t.changes.Add("maintenance", c.Node, api.ChangeDone)
	if c.For == 0 {
		change.Detail = "ended"
		return nil
	}
	change.Detail = "until " + time.UnixMilli(node.Maintenance).UTC().Format(time.RFC3339)
	return nil
}

// Maintained reports whether the node is in maintenance at the given time of the state's clock. Draining takes
// precedence: the slots of a draining node move although it is in maintenance.
func (n *Node) Maintained(now time.Time) bool {
	return !n.Draining && n.Maintenance > now.UnixMilli()
}

// keepsSlotsForMaintenance reports whether the slots of a node wait for it when it is down, although it resets. In a cluster of caches they
// never do, because proxies would send their requests to other nodes anyway.
func (v View) keepsSlotsForMaintenance(node *Node) bool {
	return node.Maintained(v.info.Time()) && !v.info.Settings.Cache
}
