package history

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/ledger"
)

// Diff compares two rings in what is known of both.
func Diff(from, to PastRing) (api.RingDiff, *api.Problem) {
	if !from.hasSlotsOf(to) {
		return api.RingDiff{}, api.NewProblem(api.CodeConflict, "versions %s and %s are of different clusters, whose slots have other keys",
			from.Table.Version, to.Table.Version)
	}
	diff := diffTables(from, to)
	diff.OnlyEpochs, diff.SettingsUnknown = countOnlyEpochs(diff), from.Settings == nil || to.Settings == nil
	if !diff.SettingsUnknown {
		diff.Settings = from.Settings.ChangesTo(*to.Settings)
	}
	return diff, nil
}

func diffTables(from, to PastRing) api.RingDiff {
	if !from.HasFollowers || !to.HasFollowers {
		diff := ring.Diff(onlyPrimaries(from.Table), onlyPrimaries(to.Table))
		diff.PrimariesOnly = true
		return diff
	}
	if !from.HasEpochs || !to.HasEpochs {
		clear(from.Table.Epochs)
		clear(to.Table.Epochs)
	}
	return ring.Diff(from.Table, to.Table)
}

func countOnlyEpochs(diff api.RingDiff) (slots int) {
	for _, slot := range diff.Slots {
		if slices.Equal(slot.Before.Replicas, slot.After.Replicas) {
			slots++
		}
	}
	return slots
}

func (r PastRing) hasSlotsOf(other PastRing) bool {
	return r.HashKey == other.HashKey && r.Table.Bits == other.Table.Bits
}

// DiffChange returns what a change, such as "c3" or "3", has done to the ring.
func (p *Past) DiffChange(text string) (api.RingDiff, *api.Problem) {
	change, problem := p.changeAt(text)
	if problem != nil {
		return api.RingDiff{}, problem
	}
	if change.Kind == "bootstrap" {
		return foundingDiff(), nil
	}
	after, problem := p.ringAfter(change)
	if problem != nil {
		return api.RingDiff{}, problem
	}
	before, problem := p.ringBefore(change)
	if problem != nil {
		return api.RingDiff{}, problem
	}
	diff, problem := Diff(before, after)
	hasCauses := p.state.info.Level >= clusterinfo.HistoryLevel && change.ID > p.state.ledger.CausesAfter
	if problem == nil && hasCauses {
		p.withoutOthers(&diff, change, after.Table.Bits.Slots())
	}
	diff.OnlyEpochs, diff.Settings = countOnlyEpochs(diff), p.SettingsOf(change.ID)
	return diff, problem
}

// foundingDiff is the difference of every cluster's first change, which makes a ring without nodes. It needs none of the rings that the
// history may have dropped.
func foundingDiff() api.RingDiff {
	return api.RingDiff{
		From: api.Version{Generation: 1}, To: api.Version{Generation: 1, Number: 1},
		Slots: []api.SlotDiff{}, Nodes: []api.NodeDiff{},
	}
}

// ringBefore returns the ring that a change began with. First is the version at which the change was recorded. If the change made that
// version itself, the ring before it is the previous one, unless that is of another cluster or no longer kept.
func (p *Past) ringBefore(change *Change) (PastRing, *api.Problem) {
	first, problem := p.ringAt(change.First)
	if problem != nil || !p.hasMadeFirst(change) {
		return first, problem
	}
	previous, problem := p.ringAt(api.Version{Number: p.state.ledger.Moves.UpTo(change.First.Number - 1)})
	beginsGeneration := slices.Contains([]string{"restore", "recover", "rebuild"}, change.Kind)
	if beginsGeneration && (problem != nil || !previous.hasSlotsOf(first)) {
		return first, nil
	}
	return previous, problem
}

func (p *Past) hasMadeFirst(change *Change) bool {
	number := change.First.Number
	if made, _ := p.state.Versions(number+1, 1); len(made) == 1 && made[0].Version == change.First && made[0].Change == change.ID {
		return true
	}
	l := p.state.ledger
	for move := range l.Moves.Moves(number, number) {
		if move.Change == change.ID { // one command can make several changes
			return true
		}
	}
	step, _ := l.Moves.AtNumber(number)
	mark, _ := l.Marks.AtNumber(number)
	isMade := func(point ledger.Point) bool { return point.Version == change.First && point.Change == change.ID }
	return isMade(step.Point) || isMade(mark.Point)
}

// withoutOthers takes the moves of other changes out of the difference between the rings before and after a change.
func (p *Past) withoutOthers(diff *api.RingDiff, change *Change, slots int) {
	own, byOthers := make(map[ring.Slot]api.SlotDiff), make(map[ring.Slot]bool)
	for move := range p.state.ledger.Moves.Moves(diff.From.Number+1, diff.To.Number) {
		if move.Change != change.ID {
			byOthers[move.Slot] = true
			continue
		}
		moved, isKnown := own[move.Slot]
		if !isKnown {
			moved = api.SlotDiff{Slot: move.Slot, Before: soleOwner(move.From)}
		}
		moved.After = soleOwner(move.To)
		own[move.Slot] = moved
	}
	if len(byOthers) == 0 {
		return
	}
	diff.Slots = slices.DeleteFunc(diff.Slots, func(slot api.SlotDiff) bool { return byOthers[slot.Slot] })
	for slot := range byOthers {
		if moved := own[slot]; hasMoved(moved) {
			diff.Slots = append(diff.Slots, moved)
		}
	}
	slices.SortFunc(diff.Slots, func(a, b api.SlotDiff) int { return cmp.Compare(a.Slot, b.Slot) })
	diff.Moved = 0
	for _, slot := range diff.Slots {
		if hasMoved(slot) {
			diff.Moved++
		}
	}
	diff.Share, diff.MovedByOthers = float64(diff.Moved)/float64(slots), len(byOthers)
}

func soleOwner(primary api.NodeID) api.SlotOwner {
	if primary == "" {
		return api.SlotOwner{Replicas: []api.NodeID{}}
	}
	return api.SlotOwner{Replicas: []api.NodeID{primary}}
}

// hasMoved reports whether a slot has another primary.
func hasMoved(slot api.SlotDiff) bool {
	primary := func(owner api.SlotOwner) []api.NodeID { return owner.Replicas[:min(1, len(owner.Replicas))] }
	return !slices.Equal(primary(slot.Before), primary(slot.After))
}
