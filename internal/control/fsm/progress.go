package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// In a managed cluster a change is running until every slot whose wanted replicas it set last has these replicas. Each
// slot names that change, so a command only has to count the slots that it changed.

// tally counts slots of a change: those that reached their wanted replicas, and those whose wanted replicas it set. Those that a later
// change took over before they arrived count as overtaken, and as done: the change no longer waits for them.
type tally struct{ done, total, overtaken int }

func (t *txn) countMoves(id api.ChangeID, more tally) {
	if id == 0 {
		return
	}
	if t.tallies == nil {
		t.tallies = make(map[api.ChangeID]tally)
	}
	sum := t.tallies[id]
	t.tallies[id] = tally{done: sum.done + more.done, total: sum.total + more.total, overtaken: sum.overtaken + more.overtaken}
}

// setWant sets the wanted replicas of a slot on behalf of a change. The change that set them before no longer waits for
// the slot.
func (t *txn) setWant(number ring.Slot, row []ring.NodeIndex, by api.ChangeID) {
	slot, oldRow := t.state.slots.at(number), t.state.want.row(number)
	was, is := countIf(slot.isAsWanted(oldRow)), countIf(slot.isAsWanted(row))
	if slot.WantedBy == by {
		t.countMoves(by, tally{done: is - was})
	} else {
		t.countMoves(slot.WantedBy, tally{done: 1 - was, overtaken: 1 - was})
		t.countMoves(by, tally{done: is, total: 1})
	}
	t.copyWantChunk(number)
	copy(t.state.want.row(number), row)
	slot.WantedBy = by
	slot.Updated, t.state.slotsIndex, t.state.planIndex = t.state.Index, t.state.Index, t.state.Index
	t.storeSlot(number, slot)
}

// copyWantChunk copies the chunk of the want table that holds a slot, unless this command did so before. Changes keep
// the table that they led to, so a chunk is never modified in place.
func (t *txn) copyWantChunk(number ring.Slot) {
	want := &t.state.want
	if !t.ownNames {
		want.names, t.ownNames = t.state.nodes.names(), true
	}
	if chunk := int(number) * want.replicas / len(want.chunks[0]); !t.ownWantChunks[chunk] {
		want.chunks[chunk] = slices.Clone(want.chunks[chunk])
		t.ownWantChunks[chunk] = true
	}
}

// updateProgress adds the tallies to the running changes. The end of a change is an event, mere progress is not.
func (t *txn) updateProgress() {
	for _, id := range slices.Sorted(maps.Keys(t.tallies)) {
		change, problem := t.state.Change(id)
		if problem != nil || change.Status != api.ChangeRunning {
			continue
		}
		count := t.tallies[id]
		done, total, overtaken := change.Progress.Done+count.done, change.Progress.Total+count.total, change.Overtaken+count.overtaken
		if t.state.Level < StopsLevel {
			overtaken = 0
		}
		if done == total {
			t.finishChange(id, done, overtaken)
		} else if count != (tally{}) {
			t.editQuietly(id, func(change *Change) {
				change.Progress.Done, change.Progress.Total, change.Overtaken = done, total, overtaken
			})
		}
	}
}

// finishChange ends a change, and those that were planned together with it. They are superseded if slots were overtaken.
func (t *txn) finishChange(id api.ChangeID, slots, overtaken int) {
	status := api.ChangeDone
	if overtaken > 0 {
		status = api.ChangeSuperseded
	}
	end := func(change *Change) {
		change.Status, change.Finished, change.Last = status, t.header.Time, t.state.Version()
		if held := t.state.leftToDrain(change); held > 0 && status == api.ChangeDone {
			change.Status = api.ChangeSuperseded
			change.Detail = joinDetail(change.Detail, fmt.Sprintf("%d slots stay, because no other node can take them", held))
		}
	}
	t.editChange(id, func(change *Change) {
		end(change)
		change.Progress.Done, change.Progress.Total, change.Overtaken = slots-overtaken, slots, 0
		if overtaken > 0 {
			change.Detail = joinDetail(change.Detail, fmt.Sprintf("later changes move %d of its slots", overtaken))
		}
	})
	for _, other := range t.state.changes.list {
		if other.With == id && other.Status == api.ChangeRunning {
			t.editChange(other.ID, end)
		}
	}
}

// leftToDrain counts the slots that are still on nodes which a change drains. A slot has no move left if all other nodes were removed.
func (s *State) leftToDrain(change *Change) (slots int) {
	if s.Level < api.AutoReplicasLevel {
		return 0
	}
	for _, node := range s.Nodes() {
		if node.Draining && change.drains(node.id()) {
			slots += s.SlotsInSync()[node.Index]
		}
	}
	return slots
}

// startChanges marks changes as running after their wanted replicas were set. The moves are attributed to the last of
// them.
func (t *txn) startChanges(ids []api.ChangeID) {
	if len(ids) == 0 {
		return
	}
	t.noteMissedPlan(ids)
	for i, id := range ids {
		last := ids[len(ids)-1]
		t.editChange(id, func(change *Change) {
			change.Status, change.Last, change.want = api.ChangeRunning, t.state.Version(), t.state.want
			if i < len(ids)-1 {
				change.With = last
				change.Detail = joinDetail(change.Detail, fmt.Sprintf("planned together with change %d", last))
				return
			}
			t.cause, t.result.Change = change.cause(), change.ID
		})
	}
	t.countMoves(ids[len(ids)-1], tally{}) // so that updateProgress ends a change without slots to wait for
	t.state.changes.pending = without(t.state.changes.pending, ids)
}

// checkProgress compares the progress of running changes with the slots.
func (s *State) checkProgress() error {
	left := make(map[api.ChangeID]int)
	if s.HandsOver() {
		for number, slot := range s.slots.all() {
			left[slot.WantedBy] += countIf(!slot.isAsWanted(s.want.row(number)))
		}
	}
	for _, change := range s.changes.list {
		if change.Status != api.ChangeRunning || change.With != 0 {
			continue
		}
		if is := change.Progress; is.Total-is.Done != left[change.ID] || is.Done == is.Total {
			return fmt.Errorf("change %d has %d of %d slots done, but %d are left", change.ID, is.Done, is.Total, left[change.ID])
		}
	}
	return nil
}
