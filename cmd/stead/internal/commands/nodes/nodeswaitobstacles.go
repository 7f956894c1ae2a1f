package nodes

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// look returns what is in the way now. It reads the nodes before the slots: a node that has just sent a heartbeat cannot have
// been stopped before the slots are read.
func (w *safetyWait) look(ctx context.Context) (found obstacle, err error) {
	sent := time.Now()
	list, err := w.members.Nodes(ctx)
	if err != nil {
		return found, err
	}
	received := time.Now()
	for _, node := range list.Nodes {
		w.beats.Record(node, sent, received)
	}
	counts, degraded, err := w.slotHealth(ctx, list.Nodes)
	if err != nil {
		return found, err
	}
	found.reasons = w.checkNodes(list.Nodes)
	if len(found.reasons) == 0 && list.IsPartial {
		found.reasons = []string{"the leader is new or was paused, and still collects reports"}
	}
	if len(found.reasons) == 0 && w.isJoinPending(ctx, list.Nodes) {
		found.reasons = []string{fmt.Sprintf("%s is about to get its slots", w.node)}
	}
	for health, slots := range counts {
		found.slots += slots
		if health != api.SlotSettled && health != api.SlotMoving {
			found.lacking += slots
		}
	}
	if unserved := found.lacking - counts[api.SlotDegraded]; unserved > 0 {
		found.reasons = append(found.reasons, fmt.Sprintf("not served: %s", output.Plural(unserved, "slot")))
	}
	if degraded != "" {
		found.reasons = append(found.reasons, degraded)
	}
	if found.lacking > 0 || degraded != "" {
		found.reasons = append(found.reasons, blockedMoves(list.Nodes)...)
	}
	return found, nil
}

// isJoinPending reports whether the node has on_down reset, and waits for the plan that gives it its first slots.
func (w *safetyWait) isJoinPending(ctx context.Context, nodes []api.Node) bool {
	isEmpty := func(node api.Node) bool {
		return node.ID == w.node && node.OnDown == api.OnDownReset && node.Slots == 0
	}
	if !slices.ContainsFunc(nodes, isEmpty) {
		return false
	}
	list, err := w.members.RingChanges(ctx, changes.SearchedMax)
	return err != nil || slices.ContainsFunc(list.Changes, func(change api.Change) bool {
		return (change.Node == w.node || change.Kind == api.ChangeKindSync) && change.Status == api.ChangePending
	})
}

// slotHealth counts the slots by condition, and describes those that are degraded.
func (w *safetyWait) slotHealth(ctx context.Context, nodes []api.Node) (counts map[api.SlotHealth]int, degraded string, err error) {
	cluster, err := w.members.Cluster(ctx)
	switch {
	case err != nil:
		return nil, "", err
	case cluster.Degraded != nil:
		return cluster.Slots, cluster.Degraded.Summary, nil
	default:
		return cluster.Slots, describeRise(cluster, nodes), nil
	}
}

// describeRise says that the number of replicas is about to follow new nodes, or returns "". No slot counts as degraded meanwhile, but a
// restart would leave it with fewer copies than the operator expects.
func describeRise(cluster api.Cluster, nodes []api.Node) string {
	serving := 0
	for _, node := range nodes {
		if !node.Draining && node.Status != api.NodeDown {
			serving++
		}
	}
	due := cluster.Settings.ReplicasFor(serving)
	if !cluster.Settings.AutoReplicas || due <= cluster.Copies {
		return ""
	}
	return fmt.Sprintf("slots are getting %d copies instead of %d", due, cluster.Copies)
}

// checkNodes returns why nodes are in the way: the node that must be up, and nodes that may be about to go down.
func (w *safetyWait) checkNodes(nodes []api.Node) (reasons []string) {
	registered := w.node == ""
	var silent, unchecked, checking []api.NodeID
	for _, node := range nodes {
		waited := node.ID == w.node
		registered = registered || waited
		switch {
		case node.Status == api.NodeDown && !waited: // its slots say whether that matters
		case waited && node.FailedCheck != "" && !node.StaysDown():
			reasons = append(reasons, fmt.Sprintf("%s fails its health check: %s", node.ID, output.Cell(node.FailedCheck)))
		case node.DisplacedBy != "" || node.StaysDown():
			reasons = append(reasons, fmt.Sprintf("%s is down: %s", node.ID, nodeProblem(node)))
		case node.Status == api.NodeDown:
			reasons = append(reasons, fmt.Sprintf("%s is down since %s", node.ID, output.Time(node.Since)))
		case node.Stopping:
			reasons = append(reasons, fmt.Sprintf("%s is stopping", node.ID))
		case node.CutOff != "" && (waited || !node.Draining):
			reasons = append(reasons, fmt.Sprintf("%s is cut off: %s at %s", node.ID, output.Cell(node.CutOff), node.Address))
		case w.hasBrokenLink(node):
			reasons = append(reasons, fmt.Sprintf("%s cannot connect to %s at %s", node.BrokenFrom.Names()[0], node.ID, node.Address))
		case node.Lent > 0 && !node.Draining && node.Status == api.NodeUp:
			reasons = append(reasons, fmt.Sprintf("%s has yet to get its slots back", node.ID))
		case waited && node.Checking:
			checking = append(checking, node.ID)
		case node.Status == api.NodeUp && w.beats.Alive[node.ID]:
		case node.Lease == api.LeaseNone:
			unchecked = append(unchecked, node.ID)
		default:
			silent = append(silent, node.ID)
		}
	}
	reasons = slices.Concat(reasons, waitingFor("heartbeats", silent), waitingFor("new health checks", unchecked), waitingFor("connections", checking))
	if !registered {
		reasons = append(reasons, fmt.Sprintf("%s is not registered", w.node))
	}
	return reasons
}

// hasBrokenLink reports whether a process cannot connect to a node, and one of the two is the node that must be up.
func (w *safetyWait) hasBrokenLink(to api.Node) bool {
	if to.ID == w.node {
		return !to.BrokenFrom.IsZero()
	}
	return to.CutOff == "" && slices.Contains(to.BrokenFrom.Nodes, w.node)
}

// waitingFor says which signs of life are missing, if there are such nodes.
func waitingFor(signs string, nodes []api.NodeID) []string {
	if len(nodes) == 0 {
		return nil
	}
	named := nodes[:min(len(nodes), waitNamesMax)]
	return []string{fmt.Sprintf("waiting for %s of %s: %s", signs, output.Plural(len(nodes), "node"), output.NodeNames(named))}
}

// blockedMoves describes the first copy that cannot continue.
func blockedMoves(nodes []api.Node) []string {
	for _, node := range nodes {
		if node.Moves != nil && len(node.Moves.Blocked) > 0 {
			first := node.Moves.Blocked[0]
			return []string{fmt.Sprintf("blocked: slot %d to %s: %s", first.Slot, first.To, first.Reason)}
		}
	}
	return nil
}
