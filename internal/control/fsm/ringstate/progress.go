package ringstate

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// In a managed cluster a change is running until every slot whose wanted replicas it set last has these replicas. Each
// slot names that change, so a command only has to count the slots that it changed.

// tally counts slots of a change: those that reached their wanted replicas, and those whose wanted replicas it set. Those that a later
// change took over before they arrived count as overtaken, and as done: the change no longer waits for them.
type tally struct{ done, total, overtaken int }

// progress counts the slots that one command moves, and adds them to the running changes.
type progress struct {
	state   View
	changes *history.Recorder
	tallies map[api.ChangeID]tally // by the change that wanted the slots to move
}

func (p *progress) count(id api.ChangeID, more tally) {
	if id == 0 {
		return
	}
	if p.tallies == nil {
		p.tallies = make(map[api.ChangeID]tally)
	}
	sum := p.tallies[id]
	p.tallies[id] = tally{done: sum.done + more.done, total: sum.total + more.total, overtaken: sum.overtaken + more.overtaken}
}

// update adds the tallies to the running changes. The end of a change is an event, mere progress is not.
func (p *progress) update() {
	for _, id := range slices.Sorted(maps.Keys(p.tallies)) {
		change, problem := p.state.history.Change(id)
		if problem != nil || change.Status != api.ChangeRunning {
			continue
		}
		count := p.tallies[id]
		done, total, overtaken := change.Progress.Done+count.done, change.Progress.Total+count.total, change.Overtaken+count.overtaken
		if p.state.info.Level < clusterinfo.StopsLevel {
			overtaken = 0
		}
		if done == total {
			p.finishChange(id, done, overtaken)
		} else if count != (tally{}) {
			p.changes.EditQuietly(id, func(change *history.Change) {
				change.Progress.Done, change.Progress.Total, change.Overtaken = done, total, overtaken
			})
		}
	}
}

// finishChange ends a change, and those that were planned together with it. They are superseded if slots were overtaken.
func (p *progress) finishChange(id api.ChangeID, slots, overtaken int) {
	status := api.ChangeDone
	if overtaken > 0 {
		status = api.ChangeSuperseded
	}
	end := func(change *history.Change) {
		change.Status, change.Finished, change.Last = status, p.state.info.Clock, p.state.info.Version()
		if held := p.leftToDrain(change); held > 0 && status == api.ChangeDone {
			change.Status = api.ChangeSuperseded
			change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("%d slots stay, because no other node can take them", held))
		}
	}
	p.changes.Edit(id, func(change *history.Change) {
		end(change)
		change.Progress.Done, change.Progress.Total, change.Overtaken = slots-overtaken, slots, 0
		if overtaken > 0 {
			change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("later changes move %d of its slots", overtaken))
		}
	})
	for _, other := range p.state.history.List() {
		if other.With == id && other.Status == api.ChangeRunning {
			p.changes.Edit(other.ID, end)
		}
	}
}

// leftToDrain counts the slots that are still on nodes which a change drains. A slot has no move left if all other nodes were removed.
func (p *progress) leftToDrain(change *history.Change) (slots int) {
	if p.state.info.Level < api.AutoReplicasLevel {
		return 0
	}
	for _, node := range p.state.Nodes.List() {
		if node.Draining && change.Drains(node.ID()) {
			slots += p.state.Slots.InSync()[node.Index]
		}
	}
	return slots
}

// startChanges marks changes as running after their wanted replicas were set. The moves are attributed to the last of
// them.
func (t *Txn) startChanges(ids []api.ChangeID) {
	if len(ids) == 0 {
		return
	}
	t.nodes.noteMissedPlan(ids)
	for i, id := range ids {
		last := ids[len(ids)-1]
		t.changes.Edit(id, func(change *history.Change) {
			change.Status, change.Last, change.WantTable = api.ChangeRunning, t.info.Version(), t.state.Slots.want
			if i < len(ids)-1 {
				change.With = last
				change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("planned together with change %d", last))
				return
			}
			t.changes.Cause, t.changes.Result = change.Cause(), change.ID
		})
	}
	t.slots.progress.count(ids[len(ids)-1], tally{}) // so that progress.update ends a change without slots to wait for
	t.changes.EndPending(ids)
}

// checkProgress compares the progress of running changes with the slots.
func (v View) checkProgress() error {
	left := make(map[api.ChangeID]int)
	if v.info.HandsOver() {
		for number, slot := range v.Slots.all() {
			left[slot.WantedBy] += countIf(!slot.isAsWanted(v.Slots.want.Row(number)))
		}
	}
	for _, change := range v.history.List() {
		if change.Status != api.ChangeRunning || change.With != 0 {
			continue
		}
		if is := change.Progress; is.Total-is.Done != left[change.ID] || is.Done == is.Total {
			return fmt.Errorf("change %d has %d of %d slots done, but %d are left", change.ID, is.Done, is.Total, left[change.ID])
		}
	}
	return nil
}
