package planner

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// estimateSlotsMin is the least number of slots that a change must have moved to tell the pace of others.
const estimateSlotsMin = 16

// estimate says how long a plan will take that moves a number of slots: for each as long as the last change took that moved
// enough of them. It returns nil if there is none, or if slots move at once.
func estimate(state *fsm.State, slots int) *api.PlanEstimate {
	if !state.HandsOver() || slots == 0 {
		return nil
	}
	changes, _ := state.History().Changes(0, maxInt)
	for i, change := range changes { // newest first
		took := time.Duration(change.Finished-change.Time) * time.Millisecond
		moved := change.Progress.Done
		if change.Status != api.ChangeDone || !change.Planned() || moved < estimateSlotsMin || took <= 0 || isFirstPlan(change, changes[i+1:]) {
			continue
		}
		takes := time.Duration(float64(took) * float64(slots) / float64(moved))
		return &api.PlanEstimate{Takes: api.Duration(takes.Round(time.Millisecond)), Change: change.ID}
	}
	return nil
}

// isFirstPlan reports whether a change gave the slots to their first nodes. They were empty then, so nothing had to move.
func isFirstPlan(change *history.Change, older []*history.Change) bool {
	if len(older) == 0 || older[len(older)-1].ID > 1 {
		return false // the history has forgotten the first plan
	}
	return !slices.ContainsFunc(older, func(other *history.Change) bool { return other.Planned() && other.With != change.ID })
}
