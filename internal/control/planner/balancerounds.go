package planner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	// balanceRateMin is the number of requests per second below which the leader does not balance, unless a disk is filling.
	balanceRateMin = 50
	// unevenMin is how long the load must have been uneven before a round, so that a burst moves no slots.
	unevenMin = 15 * time.Second
	// A round follows balancePause after the last plan has ended. The pause doubles for each round beyond roundsFree within roundsSpan,
	// so the leader does not chase a load that keeps changing. After a cancelled round, it is balancePauseMax.
	balancePause, balancePauseMax = 30 * time.Second, 10 * time.Minute
	roundsFree, roundsSpan        = 4, 20 * time.Minute
	// freeMemoryMin is the part of its memory that a node needs free to get more load.
	freeMemoryMin = 0.05
)

// Balancer decides when the leader evens out the load. Each leader begins with the zero value.
type Balancer struct {
	unevenSince time.Time // zero: the load is even, or the leader rests
}

// Next returns the round that is due, if one is. The caller calls it every few seconds.
func (b *Balancer) Next(state *fsm.State, loads *balance.Loads, now time.Time) (proposal Proposal, isDue bool) {
	if Resting(state, loads, now) == "" {
		proposal, _ = ProposeWithLoads(state, api.PlanRequest{Balance: true}, nil, loads) // one that is refused changes nothing
	}
	switch {
	case proposal.Command.Balance == "":
		b.unevenSince = time.Time{}
	case b.unevenSince.IsZero():
		b.unevenSince = now
	}
	return proposal, !b.unevenSince.IsZero() && now.Sub(b.unevenSince) >= unevenMin
}

// Resting returns why the leader does not balance now, or "" if it does.
func Resting(state *fsm.State, loads *balance.Loads, now time.Time) string {
	if state.Settings.Balance != api.BalanceLoad {
		return "the setting balance is count"
	}
	if reason := cannotBalance(state, loads); reason != "" {
		return reason
	}
	switch {
	case len(state.History().Pending())+len(state.History().RunningChanges()) > 0:
		return "another change is in progress"
	case loads.Rate < balanceRateMin && !hasFillingDisk(state, loads):
		return fmt.Sprintf("there are fewer than %d requests a second", balanceRateMin)
	}
	if until, after := pauseEnd(state, now); now.Before(until) {
		return fmt.Sprintf("it waits for another %v after change %d", until.Sub(now).Round(time.Second), after)
	}
	return ""
}

// hasFillingDisk reports whether a node that takes part in rounds has a disk to relieve.
func hasFillingDisk(state *fsm.State, loads *balance.Loads) bool {
	kept := state.Placement.KeptNodes()
	return slices.ContainsFunc(state.Nodes.List(), func(node *ringstate.Node) bool {
		return sharesLoad(node, kept) && loads.Disks[node.Registration.ID].IsFilling()
	})
}

// cannotBalance returns why not even an operator gets a round now, or "".
func cannotBalance(state *fsm.State, loads *balance.Loads) string {
	if !state.HandsOver() {
		return fmt.Sprintf("in mode %s, a slot would move without its state", state.Settings.State)
	}
	if loads == nil || len(loads.Slots) != state.Slots.Count() {
		return "the load is not known"
	}
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		switch reporter, reports := loads.Nodes[id]; {
		case node.Status == api.NodeDown && (node.Out || node.Draining):
		case node.Status != api.NodeUp:
			return fmt.Sprintf("node %s is %s", id, node.Status)
		case node.CutOff != "":
			return fmt.Sprintf("node %s is cut off", id)
		case node.Unsteady:
			return fmt.Sprintf("node %s was silent a short time ago", id)
		case node.Maintained(state.Time()):
			return fmt.Sprintf("node %s is in maintenance", id)
		case !reports:
			return fmt.Sprintf("node %s reports no load: it has just started", id)
		case !reporter.IsComplete:
			return fmt.Sprintf("node %s has reported its load for less than %v", id, balance.WindowLength)
		}
	}
	copies := state.Ring().CopiesNeeded()
	for number := range state.Slots.Count() {
		if health := state.Ring().SlotHealth(ring.Slot(number), copies); health != api.SlotSettled && health != api.SlotMoving {
			return fmt.Sprintf("slot %d is %s", number, health)
		}
	}
	return ""
}

// pauseEnd returns when the pause after the last plans ends, and the change that causes it.
func pauseEnd(state *fsm.State, now time.Time) (until time.Time, after api.ChangeID) {
	changes, _ := state.History().Changes(0, maxInt)
	changes = slices.DeleteFunc(changes, func(c *history.Change) bool { return !c.Planned() || now.Sub(time.UnixMilli(c.Finished)) > roundsSpan })
	pause, rounds := balancePause, 0
	for _, change := range changes {
		if change.Kind != history.KindBalance {
			continue
		}
		if rounds++; rounds > roundsFree {
			pause = min(2*pause, balancePauseMax)
		}
	}
	for _, change := range changes {
		end := time.UnixMilli(change.Finished).Add(pause)
		if change.Kind == history.KindBalance && change.Status == api.ChangeCancelled || change.Kind == "rollback" {
			end = time.UnixMilli(change.Finished).Add(balancePauseMax)
		}
		if end.After(until) {
			until, after = end, change.ID
		}
	}
	return until, after
}

// balance evens out the load. It returns the reason for the history if it has changed a slot, and otherwise a note.
func (l *layout) balance(loads *balance.Loads) (reason, note string) {
	if why := cannotBalance(l.state, loads); why != "" {
		return "", "no slot moves because of its load: " + why
	}
	r := balance.Ring{
		Rows: l.want, Replicas: l.state.Settings.Replicas, Fixed: make(map[ring.Slot]bool), Slots: loads.Slots, Measured: loads.Measured,
	}
	for slot := range pinnedSlots(l.state) {
		r.Fixed[slot] = true
	}
	for _, node := range l.state.Nodes.List() {
		if is, reporter := node.Registration, loads.Nodes[node.Registration.ID]; sharesLoad(node, l.kept) {
			disk := loads.Disks[is.ID]
			r.Nodes = append(r.Nodes, balance.Node{
				Index: node.Index, Weight: is.Weight, Zone: is.Zone, Disk: disk,
				TakesNothing: float64(reporter.FreeMemory) < freeMemoryMin*float64(reporter.Memory) || disk.IsKnown && disk.Room == 0,
			})
		}
	}
	round := r.Even()
	if !round.Changes() {
		return "", fmt.Sprintf("no move evens out the load noticeably: a node has at most %.2f times %s", round.Before, goalWords)
	}
	return describeRound(l.state, round), ""
}

// sharesLoad reports whether a node should have a share of the load.
func sharesLoad(node *ringstate.Node, kept map[api.NodeID]bool) bool {
	return node.Schedulable() && !kept[node.Registration.ID]
}

const goalWords = "its fair load"

func describeRound(state *fsm.State, round balance.Round) string {
	var parts []string
	for _, index := range round.Filling[:min(len(round.Filling), missingNamesMax)] {
		parts = append(parts, fmt.Sprintf("the disk of %s is filling", state.Nodes.At(index).Registration.ID))
	}
	if round.After < round.Before || len(parts) == 0 {
		parts = append(parts, fmt.Sprintf("the load of %s is %.2f times %s; afterwards at most %.2f",
			state.Nodes.At(round.Busiest).Registration.ID, round.Before, goalWords, round.After))
	}
	return strings.Join(append(parts, fmt.Sprintf("slots that followers take over: %d, that are copied: %d", round.Switched, round.Copied)), "; ")
}
