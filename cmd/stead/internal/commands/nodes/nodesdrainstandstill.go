package nodes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// standstillTime is how long a drain may move nothing without a reason, before the command looks for one.
const standstillTime = 10 * time.Second

// drainMark is how far a drain has come.
type drainMark struct {
	slots int
	bytes uint64
}

// findWaits returns what the drain waits for. It always has a reason once nothing has moved for standstillTime.
func (d *drainProgress) findWaits(ctx context.Context) []changes.WaitReason {
	if mark := (drainMark{len(d.held), d.pace.Bytes}); mark != d.mark || d.moved.IsZero() {
		d.mark, d.moved = mark, time.Now()
	}
	reasons := append(changes.WaitReasons(d.pace), d.findMissingPlan(ctx)...)
	if len(reasons) > 0 || time.Since(d.moved) < standstillTime {
		return reasons
	}
	text := d.explainStandstill(ctx)
	return []changes.WaitReason{{Kind: text, Text: fmt.Sprintf("nothing has moved for %v: %s", standstillTime, text)}}
}

// findMissingPlan returns a reason if slots stay on the node, and no change is going to move them. That follows the removal of all other
// nodes, or the cancellation of a later change.
func (d *drainProgress) findMissingPlan(ctx context.Context) []changes.WaitReason {
	isUnplanned := func(slot heldSlot) bool { return slot.isUnplanned }
	if !slices.ContainsFunc(slices.Collect(maps.Values(d.held)), isUnplanned) {
		return nil
	}
	list, err := d.members.RingChanges(ctx, changes.SearchedMax)
	mayMove := func(change api.Change) bool {
		return change.Status == api.ChangePending || change.Status == api.ChangeRunning || change.Last.Compare(d.version) > 0
	}
	if err != nil || slices.ContainsFunc(list.Changes, mayMove) {
		return nil
	}
	text := fmt.Sprintf("no change moves the last slots of %s: add a node if no other one can take them, or else run stead ring rebalance", d.node)
	return []changes.WaitReason{{Kind: "standstill", Text: text}}
}

// explainStandstill names a node that the first slot needs and that is not well, or else says who has to act.
func (d *drainProgress) explainStandstill(ctx context.Context) string {
	list, err := d.members.Nodes(ctx)
	if err != nil {
		return "the members do not respond: " + err.Error()
	}
	if len(d.held) == 0 {
		return "the members have not sent the ring with the drain"
	}
	first := d.held[slices.Min(slices.Collect(maps.Keys(d.held)))]
	for _, node := range list.Nodes {
		isNeeded := node.ID == first.Primary || slices.Contains(first.Want, node.ID)
		if problem := nodeProblem(node); d.handsOver && isNeeded && (problem != "" || node.Status != api.NodeUp) {
			return fmt.Sprintf("slot %d needs %s (%s); stead doctor says what to do", first.Slot, node.ID, output.Cell(cmp.Or(problem, nodeStatus(node))))
		}
	}
	if !d.handsOver {
		return fmt.Sprintf("no node that is up has taken the slots of %s; start or add one", d.node)
	}
	return fmt.Sprintf("%s has yet to move slot %d to %s; its log may say why", cmp.Or(first.Primary, d.node), first.Slot, output.NodeNames(first.Want))
}
