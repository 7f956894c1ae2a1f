package httpapi

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/planner"
)

const (
	// reasonLengthMax is the maximum length of a node's reason why a slot cannot move.
	reasonLengthMax = 200
	// endMax is the longest time for which an end is estimated.
	endMax = 30 * 24 * time.Hour
	// slotCost is how many bytes could be copied in the time that a slot takes in addition to its bytes.
	slotCost = 64 << 10
)

// limitMoves shortens a node's report about its moves to the allowed size. It does not refuse the report, because the beat must
// still count as a sign of life.
func limitMoves(moves *api.Moves) {
	if moves == nil {
		return
	}
	moves.InUse = limitInUse(moves.InUse)
	moves.Blocked = slices.DeleteFunc(moves.Blocked, func(b api.MoveBlocked) bool { return b.To != "" && b.To.Validate() != nil })
	moves.Blocked = moves.Blocked[:min(len(moves.Blocked), api.MovesBlockedMax)]
	for i, blocked := range moves.Blocked {
		moves.Blocked[i].Reason = blocked.Reason[:min(len(blocked.Reason), reasonLengthMax)]
	}
}

// progressReporter says how far running changes have come.
type progressReporter struct {
	replica Replica
	beats   Beats
	links   Links
	replace planner.ReplaceTimes
}

// showProgress adds to a running change what nodes reported about their moves, when it will probably end, and what it waits for.
// Nodes do not report which change a slot moves for, so if several changes are running, each shows all their bytes.
func (p *progressReporter) showProgress(change api.Change) api.Change {
	isUnfinished := change.Status == api.ChangePending || change.Status == api.ChangeRunning
	if isUnfinished && change.Kind == "register" {
		change.Detail = cmp.Or(p.whyJoinWaits(change.Node), change.Detail)
	}
	now := time.Now()
	if isUnfinished {
		change.Progress.Waits = planner.Waits(p.replica.State(), change.ID, p.replace, now)
	}
	if change.Status != api.ChangeRunning {
		return change
	}
	pace := p.beats.MoveRate(change.Time, now)
	progress := &change.Progress
	progress.Bytes, progress.BytesLeft, progress.Rate = pace.Bytes, pace.BytesLeft, pace.Rate
	slices.SortFunc(pace.Blocked, func(a, b api.MoveBlocked) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.To, b.To))
	})
	blocked := append(planner.BlockedByCuts(p.replica.State(), change.ID), pace.Blocked...)
	progress.Blocked = blocked[:min(len(blocked), api.MovesBlockedMax)]
	progress.InUse = p.slotsInUse(change.ID, now)
	progress.End = p.expectedEnd(change, now)
	return change
}

// whyJoinWaits says who cannot connect to a node that joins; "" if all can.
func (p *progressReporter) whyJoinWaits(id api.NodeID) string {
	node := p.replica.State().Nodes.Get(id)
	if node == nil {
		return ""
	}
	if node.CutOff != "" {
		return fmt.Sprintf("it waits while %s is cut off: %s at %s", id, node.CutOff, node.Registration.Address)
	}
	brokenFrom, _ := p.links.LinksTo(node)
	if brokenFrom.IsZero() {
		return ""
	}
	return fmt.Sprintf("%s cannot connect to %s at %s", brokenFrom.Names()[0], id, node.Registration.Address)
}

// timeForBytes estimates how long a change still takes whose slots have different sizes. At the pace in slots of the last seconds it
// would take slotTime, 0 if none has moved. That is too long if those were larger than the ones that are left. The pace in bytes is
// too low if hardly any had to be copied for those slots.
func timeForBytes(progress api.Progress, slotTime time.Duration) time.Duration {
	bytes, rate := float64(progress.BytesLeft), float64(progress.Rate)
	seconds := bytes / rate
	work := float64(slotCost * (progress.Total - progress.Done))
	if slotTime.Seconds() > seconds || slotTime > 0 && bytes < work {
		seconds = (bytes + work) / (rate + work/slotTime.Seconds())
	}
	return time.Duration(min(seconds, endMax.Seconds()) * float64(time.Second))
}

// expectedEnd estimates when a change will end, from its pace in slots and in bytes. It returns nil if nothing moves, if slots are
// in use, or if an operator must act first.
func (p *progressReporter) expectedEnd(change api.Change, now time.Time) *time.Time {
	progress := change.Progress
	if progress.InUse != nil {
		return nil
	}
	left, known := p.beats.TimeLeft(change.ID, progress.Total-progress.Done, now)
	if progress.BytesLeft > 0 && progress.Rate > 0 {
		left, known = timeForBytes(progress, left), true
	}
	end := now.Add(left)
	for _, wait := range progress.Waits {
		if wait.Until == nil {
			return nil
		}
		if wait.Until.After(end) {
			end = *wait.Until
		}
	}
	if !known || end.Sub(now) >= endMax {
		return nil
	}
	end = end.UTC().Truncate(time.Second)
	return &end
}
