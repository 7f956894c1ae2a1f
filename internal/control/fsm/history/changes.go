package history

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// Limits on the list of changes. From clusterinfo.HistoryLevel on, older ones are in the ledger.
const (
	// Limit (history): the newest changes that are kept in full. Changes that are pending, running or held stay too.
	ChangesMax            = 1000
	changesMaxWithPending = 100_000 // if pending changes keep older ones from being dropped
)

// changeLog is the history. Commands change it with Recorder.Add and Edit, which copy it first.
type changeLog struct {
	list    []*Change // in ascending order
	lastID  api.ChangeID
	pending []api.ChangeID // changes that wait for a plan
	// lastDropped is the log index of the last update of any change that is no longer kept.
	lastDropped uint64
	// incidental is how many of the newest changes If-Match ignores, such as those that only give a cause to moves.
	incidental api.ChangeID
}

// search returns the position of a change in the list.
func (l *changeLog) search(id api.ChangeID) (int, bool) {
	return slices.BinarySearchFunc(l.list, id, func(change *Change, id api.ChangeID) int { return cmp.Compare(change.ID, id) })
}

// find returns a change of the list, or nil.
func (l *changeLog) find(id api.ChangeID) *Change {
	i, isListed := l.search(id)
	if !isListed {
		return nil
	}
	return l.list[i]
}

// Newest returns the newest change of the list that matches, or nil.
func (v View) Newest(matches func(*Change) bool) *Change {
	for _, change := range slices.Backward(v.changes.list) {
		if matches(change) {
			return change
		}
	}
	return nil
}

// Find returns a change of the list, or nil.
func (v View) Find(id api.ChangeID) *Change { return v.changes.find(id) }

// List returns the changes of the list, the oldest first. The caller must not change it.
func (v View) List() []*Change { return v.changes.list }

// PendingIDs returns the IDs of the changes that wait for a plan. The caller must not change the list.
func (v View) PendingIDs() []api.ChangeID { return v.changes.pending }

// LastDeliberate returns the ID of the newest change that is not incidental.
func (v View) LastDeliberate() api.ChangeID { return v.changes.lastID - v.changes.incidental }

// IsNewest reports whether only incidental changes follow a change.
func (v View) IsNewest(id api.ChangeID) bool {
	return v.LastDeliberate() <= id && id <= v.changes.lastID
}

// completeSince returns when the change began from which on the list has no gap, 0 if it has all changes.
func (l *changeLog) completeSince() (since int64) {
	next := l.lastID
	for _, change := range slices.Backward(l.list) {
		if change.ID != next {
			break
		}
		since, next = change.Time, next-1
	}
	if next == 0 {
		return 0
	}
	return since
}

// Changes returns up to limit changes of the list that are older than before, the newest first. If before is 0 it starts with the newest
// change. more reports whether there are older ones.
func (v View) Changes(before api.ChangeID, limit int) (list []*Change, more bool) {
	for _, change := range slices.Backward(v.changes.list) {
		if before != 0 && change.ID >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, change)
	}
	return list, false
}

// OldestChange returns the ID of the oldest change of the list, 0 if there is none.
func (v View) OldestChange() api.ChangeID { return v.changes.oldest() }

func (l *changeLog) oldest() api.ChangeID {
	if len(l.list) == 0 {
		return 0
	}
	return l.list[0].ID
}

// Change returns a change of the list. The problem says whether it never existed or has left the list. Past.Change knows more.
func (v View) Change(id api.ChangeID) (*Change, *api.Problem) {
	switch change := v.changes.find(id); {
	case id == 0 || id > v.changes.lastID:
		return nil, api.NewProblem(api.CodeChangeUnknown, "there is no change %d; the newest is %d", id, v.changes.lastID)
	case change == nil:
		problem := api.NewProblem(api.CodeChangeGone, "change %d is no longer kept; the oldest is %d", id, v.OldestChange())
		if v.info.Level >= clusterinfo.HistoryLevel {
			problem.Detail = fmt.Sprintf("change %d has ended, and is not among the newest %d", id, ChangesMax)
		}
		problem.Oldest = fmt.Sprint(v.OldestChange())
		return nil, problem
	default:
		return change, nil
	}
}

// Pending returns the changes that wait for a plan.
func (v View) Pending() []*Change { return v.changes.waiting() }

func (l *changeLog) waiting() []*Change {
	if len(l.pending) == 0 {
		return nil
	}
	waiting := make([]*Change, 0, len(l.pending))
	for _, id := range l.pending {
		if change := l.find(id); change != nil {
			waiting = append(waiting, change)
		}
	}
	return waiting
}

// RunningChanges returns the changes that move slots, without those that were planned together with a later one.
func (v View) RunningChanges() []*Change {
	var running []*Change
	for _, change := range v.changes.list {
		if change.Status == api.ChangeRunning && change.With == 0 {
			running = append(running, change)
		}
	}
	return running
}

// HeldChanges returns the changes that the eviction governor defers.
func (v View) HeldChanges() []*Change {
	var held []*Change
	for _, change := range v.changes.list {
		if change.Status == api.ChangeHeld {
			held = append(held, change)
		}
	}
	return held
}

// trim drops the oldest changes from a list that no other state has. It returns those that the ledger gets.
func (l *changeLog) trim(level int) (dropped []*Change) {
	if level < clusterinfo.HistoryLevel {
		l.trimFront(level)
		return nil
	}
	excess := len(l.list) - ChangesMax
	if excess <= 0 {
		return nil
	}
	// A change that has ended late stays until later ones have followed its last event, so that readers of events do not miss it.
	newestBegin := l.list[excess].Time
	kept := make([]*Change, 0, excess)
	for i, change := range l.list[:excess] {
		endedLate := change.Finished > newestBegin && classOf(change.Kind, change.Actor) != classData
		hasRoom := len(l.list)-i <= changesMaxWithPending
		if (change.IsUnfinished() || endedLate) && hasRoom {
			kept = append(kept, change)
			continue
		}
		l.lastDropped = max(l.lastDropped, change.Updated)
		dropped = append(dropped, change)
	}
	l.list = l.list[len(dropped):]
	copy(l.list, kept)
	return dropped
}

// trimFront is trim below clusterinfo.HistoryLevel. From level 2 on it keeps changes that wait for a plan, and all later ones: if
// thousands of nodes fail at once, the eviction governor must see all of them.
func (l *changeLog) trimFront(level int) {
	excess := len(l.list) - ChangesMax
	if level >= 2 && len(l.pending) > 0 {
		oldest := l.oldest()
		beforePending := int(max(l.pending[0], oldest) - oldest)
		excess = max(min(excess, beforePending), len(l.list)-changesMaxWithPending)
	}
	for ; excess > 0; excess-- {
		l.lastDropped = max(l.lastDropped, l.list[0].Updated)
		l.list = l.list[1:]
	}
}

func (v View) checkChanges() error {
	l := v.changes
	next := l.lastID
	for _, change := range slices.Backward(l.list) {
		mayHaveGap := v.info.Level >= clusterinfo.HistoryLevel && next != l.lastID
		followsGap := mayHaveGap && change.ID < next
		if change.ID != next && !followsGap {
			return fmt.Errorf("change %d is stored in the place of %d", change.ID, next)
		}
		next = change.ID - 1
	}
	if l.incidental > l.lastID {
		return fmt.Errorf("%d of %d changes are incidental", l.incidental, l.lastID)
	}
	for _, change := range l.waiting() {
		if change.Status != api.ChangePending {
			return fmt.Errorf("change %d is in the list of pending changes and is %s", change.ID, change.Status)
		}
	}
	return nil
}

// NewestChange returns the ID of the newest change, 0 if there is none.
func (v View) NewestChange() api.ChangeID { return v.changes.lastID }

// CheckBase refuses a command if base is not the newest change, apart from incidental ones. A base of 0 is always accepted.
func (v View) CheckBase(base api.ChangeID) *api.Problem {
	if base == 0 || v.IsNewest(base) {
		return nil
	}
	newest, problem := v.Change(v.changes.lastID)
	if problem != nil {
		return api.NewProblem(api.CodePrecondition, "there is no change yet, so %d cannot be the newest", base).InField("If-Match")
	}
	return api.NewProblem(api.CodePrecondition, "the newest change is %d (%s by %s), not %d", v.changes.lastID, newest.Cause(), newest.Actor, base).
		InField("If-Match").WithNext("look at what changed: stead ring diff c%d c%d", base, v.changes.lastID)
}

// HasKind reports whether one of some changes is of one of the kinds.
func (v View) HasKind(ids []api.ChangeID, kinds ...string) bool {
	return slices.ContainsFunc(ids, func(id api.ChangeID) bool {
		change, problem := v.Change(id)
		return problem == nil && slices.Contains(kinds, change.Kind)
	})
}
