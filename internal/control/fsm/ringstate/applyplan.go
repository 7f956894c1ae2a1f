package ringstate

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// ApplyPlan applies a plan: edits of nodes and the ring that results from them, as one change and one ring version. It is
// refused if anything changed after the plan was made.
type ApplyPlan struct {
	PlanBase   uint64       `json:"base"` // View.PlanBase at the time of planning
	BaseChange api.ChangeID `json:"seen"` // newest change at the time of planning
	Edits      Edits        `json:"edits"`
	// Rebalance and Rollback are the purpose of the plan besides its edits. Rollback is the change whose wanted ring the
	// plan restores, or 0.
	Rebalance bool         `json:"rebalance,omitempty"`
	Rollback  api.ChangeID `json:"rollback,omitempty"`
	// RollbackTo is the version whose primaries the plan restores, in place of Rollback. It needs api.PastSettingsLevel.
	RollbackTo api.Version `json:"rollback_to,omitzero"`
	// Cancels is a running change of the number of replicas, which the plan reverses. 0: none.
	Cancels api.ChangeID   `json:"cancels,omitempty"`
	Want    []byte         `json:"want"`   // R big-endian uint16 node indexes per slot; see wanttable.Pack
	Planned []api.ChangeID `json:"settle"` // pending changes that the plan includes

	Homes *Homes `json:"homes,omitempty"` // nil: they stay
	// Places describes the slots that the plan pins or moves. Balance is why it moves others because of their load; empty if it does not.
	Places  []string `json:"places,omitempty"`
	Balance string   `json:"balance,omitempty"`
}

func (c ApplyPlan) apply(t *Txn) *api.Problem {
	if problem := c.checkUnchanged(t.before); problem != nil {
		return problem
	}
	if _, refused := t.Edit(c.Edits); len(refused) > 0 {
		return refused[0].Problem
	}
	rows, problem := t.unpackRows(c.Want)
	if problem != nil {
		return problem
	}
	if problem := t.state.Placement.setHomes(t, c.Homes); problem != nil {
		return problem
	}
	change := t.changes.Add(c.kind(), "", api.ChangePending)
	change.Words, change.Detail = c.words(), c.Balance
	t.noteResize(change)
	if problem := c.cancelResize(t, change.ID); problem != nil {
		return problem
	}
	planned := append(slices.Clone(c.Planned), change.ID)
	if t.info.HandsOver() {
		c.moveManaged(t, rows, planned)
		return nil
	}
	flipped := t.flip(rows, planned, c.Rebalance) // before the nodes are removed, because it counts the state that they had
	t.removeLeaving()
	t.finishPlanned(planned, rows, flipped)
	return nil
}

// RollsBack reports whether the plan is a rollback.
func (c ApplyPlan) RollsBack() bool { return c.Rollback != 0 || c.RollbackTo != api.Version{} }

func (c ApplyPlan) kind() string {
	switch {
	case c.RollsBack():
		return "rollback"
	case c.Balance != "":
		return history.KindBalance
	default:
		return "plan"
	}
}

// checkUnchanged refuses a plan that was made from another state.
func (c ApplyPlan) checkUnchanged(before View) *api.Problem {
	if c.PlanBase != before.PlanBase() || !before.history.IsNewest(c.BaseChange) {
		return outdatedPlan()
	}
	for i, id := range c.Planned {
		if !slices.Contains(before.history.PendingIDs(), id) || slices.Contains(c.Planned[:i], id) {
			return api.NewProblem(api.CodeConflict, "change %d does not wait for a plan", id)
		}
	}
	return nil
}

// outdatedPlan refuses a plan. A number would not help: nodes may have changed without a new change in the history.
func outdatedPlan() *api.Problem {
	return api.NewProblem(api.CodeConflict, "the cluster has changed since the plan was made").WithNext("make a new plan")
}

// moveManaged sets the wanted replicas, and then removes the leaving nodes. The slots of these nodes stay with the other
// replicas; the state of slots without another replica is lost.
func (c ApplyPlan) moveManaged(t *Txn, rows []ring.NodeIndex, planned []api.ChangeID) {
	t.setWants(rows, planned, t.info.Settings.Replicas != t.before.info.Settings.Replicas)
	t.startChanges(planned)
	lost := 0
	for _, index := range t.nodes.leaving {
		lost += t.removeFromISRs(t.state.Nodes.At(index))
	}
	t.slots.endRecoveries()
	t.removeLeaving()
	t.assignUnheld()
	if lost > 0 {
		t.changes.Edit(planned[len(planned)-1], func(change *history.Change) {
			change.Lossy, change.LeavesState = true, change.LeavesState+lost
		})
	}
}

// words describes the command for the history.
func (c ApplyPlan) words() string {
	var words []string
	add := func(word string, ids []api.NodeID) {
		for _, id := range ids {
			words = append(words, word+" "+string(id))
		}
	}
	if c.Rollback != 0 {
		words = append(words, fmt.Sprintf("rollback to change %d", c.Rollback))
	} else if c.RollsBack() {
		words = append(words, "rollback to version "+c.RollbackTo.String())
	}
	if c.Cancels != 0 {
		words = append(words, fmt.Sprintf("cancel change %d", c.Cancels))
	}
	if c.Edits.Replicas != 0 && !c.Edits.IsAuto {
		words = append(words, fmt.Sprintf("replicas=%d", c.Edits.Replicas))
	}
	for _, added := range c.Edits.Add {
		words = append(words, "add "+string(added.ID))
	}
	add("remove", c.Edits.Remove)
	add("drain", c.Edits.Drain)
	add("undrain", c.Edits.Undrain)
	for _, patch := range c.Edits.Patch {
		words = append(words, patch.words()...)
	}
	if c.Rebalance {
		words = append(words, "rebalance")
	}
	if words = append(words, c.Places...); c.Balance != "" {
		words = append(words, "balance the load")
	}
	return history.JoinEdits(words)
}

func (c Patch) words() (words []string) {
	if c.Patch.Weight != nil {
		words = append(words, fmt.Sprintf("weight %s=%d", c.Node, *c.Patch.Weight))
	}
	if c.Patch.Zone != nil {
		words = append(words, fmt.Sprintf("zone %s=%s", c.Node, *c.Patch.Zone))
	}
	return words
}
