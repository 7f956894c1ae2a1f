package planner

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// pinEdits adds the pins of a request that are not there yet, and the keys to unpin.
func (r *planRequest) pinEdits(ask api.PlanRequest, edits *ringstate.Edits) {
	for _, pin := range ask.Pin {
		if !slices.ContainsFunc(r.state.Placement.Pins, func(known ringstate.Pin) bool { return known.Pin == pin }) {
			edits.Pin = append(edits.Pin, pin)
		}
	}
	for _, key := range ask.Unpin {
		if !slices.ContainsFunc(r.state.Placement.Pins, func(known ringstate.Pin) bool { return known.Key == key }) {
			r.block("unpin", "", api.NewProblem(api.CodeConflict, "key %s is not pinned", api.Truncate(key)).WithNext("stead keys pin lists the pins"))
		}
	}
	edits.Unpin = ask.Unpin
}

// onlyPlaces reports whether a plan needs no first pass, because it only makes exceptions. It then leaves all other slots alone, also
// those of a change that was cancelled.
func onlyPlaces(before, edited *fsm.State, ask api.PlanRequest, done ringstate.Edits, changes []api.ChangeID) bool {
	places := ask.Balance || len(ask.Move)+len(ask.Pin)+len(ask.Unpin) > 0
	done.Pin, done.Unpin = nil, nil
	return places && done.Empty() && !ask.Rebalance && len(changes) == 0 && maps.Equal(before.Placement.KeptNodes(), edited.Placement.KeptNodes())
}

// place does the second pass of an operator's plan, except for balancing. It returns words for the history, which do not name keys.
func (r *planRequest) place(l *layout, ask api.PlanRequest, done ringstate.Edits, changes []api.ChangeID) (words []string) {
	was, pinned, ends := pinnedSlots(r.state), pinnedSlots(l.state), endsExceptions(r.state, ask.Rebalance, changes)
	l.keepExceptions(func(slot ring.Slot) bool { return !ends && (was[slot] == "" || pinned[slot] != "") })
	l.applyPins(changes)
	l.avoidSuspects()
	for _, pin := range l.state.Placement.Pins {
		if slices.Contains(done.Pin, pin.Pin) {
			words = append(words, fmt.Sprintf("pin slot %d to %s", pin.Slot, pin.Node))
		}
	}
	for _, pin := range r.state.Placement.Pins {
		if slices.Contains(done.Unpin, pin.Key) {
			words = append(words, fmt.Sprintf("unpin slot %d", pin.Slot))
		}
	}
	for _, move := range ask.Move {
		if problem := l.checkMove(move, pinned[move.Slot]); problem != nil {
			r.block("move", move.Node, problem)
			continue
		}
		l.moveTo(l.row(l.want, move.Slot), l.state.Nodes.Get(move.Node).Index)
		words = append(words, fmt.Sprintf("move slot %d to %s", move.Slot, move.Node))
	}
	return words
}

// checkMove refuses a move by hand. pinnedTo is the node to which the slot is pinned, or "".
func (l *layout) checkMove(move api.SlotMove, pinnedTo api.NodeID) *api.Problem {
	switch problem := l.state.Ring().CheckTarget(move.Node); {
	case problem != nil:
		return problem
	case int(move.Slot) >= l.state.Slots.Count():
		return api.NewProblem(api.CodeInvalid, "%d is not one of the slots 0 to %d", move.Slot, l.state.Slots.Count()-1)
	case l.state.Slots.At(move.Slot).Recovering():
		return api.NewProblem(api.CodeConflict, "slot %d waits for the reports of nodes", move.Slot)
	case pinnedTo != "" && pinnedTo != move.Node:
		return api.NewProblem(api.CodeConflict, "slot %d has a key that is pinned to %s", move.Slot, pinnedTo).WithNext("stead keys pin lists them")
	case pinnedTo == "" && l.kept[move.Node]:
		return api.NewProblem(api.CodeConflict, "node %s is kept for pinned keys", move.Node).WithNext("pin a key of the slot to it")
	}
	return nil
}
