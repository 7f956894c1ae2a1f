package history

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
)

// Recorder writes what one command does into the history. It copies what it modifies.
type Recorder struct {
	Actor    string       // who has requested the command
	Cause    string       // of the next ring version
	Result   api.ChangeID // the change that the command's proposer is told of, 0 if none
	Note     string       // for the proposer; the history does not keep it
	Credited api.ChangeID // the change of the next ring version, if there is no Result

	info          *clusterinfo.Info
	before, state View

	newChanges []*Change      // that this command made
	updated    []api.ChangeID // changes that this command made, or edited with an event
	dropped    []*Change      // that have left the list, for the ledger
	ownChanges bool           // the list is a copy already
	group      *group         // nil outside of Group
	// unknownSince is the time from which the ledger of a restored state does not know the ring, 0 if it knows all.
	unknownSince int64
}

// NewRecorder returns the recorder of a command. state is a shallow copy of before, which the command modifies.
func NewRecorder(before, state View, actor string) Recorder {
	return Recorder{Actor: actor, info: state.info, before: before, state: state}
}

// Command is a command that changes only the history.
type Command interface {
	apply(r *Recorder) *api.Problem
}

// Apply applies a command. If it returns a problem, the caller must discard the state.
func (r *Recorder) Apply(command Command) *api.Problem { return command.apply(r) }

// Add records a change that this command made.
func (r *Recorder) Add(kind string, node api.NodeID, status api.ChangeStatus) *Change {
	if step := (&Change{Kind: kind, Node: node, Status: status}); r.group.takes(step) {
		r.group.changes = append(r.group.changes, step)
		return step
	}
	r.copyChanges()
	r.state.changes.lastID++
	r.state.changes.incidental = 0
	change := &Change{
		ID: r.state.changes.lastID, Kind: kind, Node: node, Actor: r.Actor,
		Time: r.info.Clock, Status: status, Updated: r.updateIndex(),
	}
	if status == api.ChangePending {
		r.state.changes.pending = append(slices.Clone(r.state.changes.pending), change.ID)
	} else {
		change.Finished = r.info.Clock
	}
	r.state.changes.list = append(r.state.changes.list, change)
	r.dropped = append(r.dropped, r.state.changes.trim(r.info.Level)...)
	r.newChanges = append(r.newChanges, change)
	r.updated = append(r.updated, change.ID)
	r.Cause = change.Cause()
	r.Result = change.ID
	return change
}

func (r *Recorder) copyChanges() {
	if !r.ownChanges {
		r.state.changes.list = slices.Clone(r.state.changes.list)
		r.ownChanges = true
	}
}

// updateIndex returns the log index with which updates of changes are dated. Members of level 1 do not date them.
func (r *Recorder) updateIndex() uint64 {
	if r.info.Level < clusterinfo.EventsLevel {
		return 0
	}
	return r.info.Index
}

// Edit modifies a recorded change. That is an event.
func (r *Recorder) Edit(id api.ChangeID, edit func(*Change)) {
	r.updated = append(r.updated, id)
	r.EditQuietly(id, func(change *Change) {
		change.Updated = r.updateIndex()
		edit(change)
	})
}

// EditQuietly modifies a recorded change without an event. A change that is no longer kept is ignored.
func (r *Recorder) EditQuietly(id api.ChangeID, edit func(*Change)) {
	for _, change := range r.newChanges {
		if change.ID == id {
			edit(change)
			return
		}
	}
	i, isListed := r.state.changes.search(id)
	if !isListed {
		return
	}
	r.copyChanges()
	edited := *r.state.changes.list[i]
	edit(&edited)
	r.state.changes.list[i] = &edited
}

// Supersede ends a change that has not been planned.
func (r *Recorder) Supersede(change *Change) {
	r.Edit(change.ID, func(change *Change) {
		change.Status, change.Finished = api.ChangeSuperseded, r.info.Clock
	})
}

// AddPendingAside asks for a plan with a change that is not the command's own.
func (r *Recorder) AddPendingAside(kind, detail string) {
	cause, change := r.Cause, r.Result
	r.Add(kind, "", api.ChangePending).Detail = detail
	if r.Cause = cause; change != 0 {
		r.Result = change
	}
}

// Incident describes an incidental change.
type Incident struct {
	Kind, Actor, Words, Detail string
	Node                       api.NodeID
}

// AddIncidental adds a change that neither the command's result nor If-Match knows of.
func (r *Recorder) AddIncidental(described Incident) *Change {
	if r.group != nil {
		return r.Add(described.Kind, described.Node, api.ChangeDone)
	}
	cause, result, incidental := r.Cause, r.Result, r.state.changes.incidental
	change := r.Add(described.Kind, described.Node, api.ChangeDone)
	change.Actor, change.Words, change.Detail = described.Actor, described.Words, described.Detail
	r.Cause, r.Result, r.state.changes.incidental = cause, result, incidental+1
	return change
}

// Extend makes the version of this command the last one of a change.
// If the change has ended and does not count itself, its progress grows by a number of slots.
func (r *Recorder) Extend(id api.ChangeID, slots int, countsItself bool) {
	r.EditQuietly(id, func(change *Change) {
		change.Last = api.Version{Generation: r.info.Generation, Number: r.info.Number + 1}
		if countsItself || change.IsUnfinished() || change.With != 0 {
			return
		}
		change.Finished = r.info.Clock
		change.Progress.Done += slots
		change.Progress.Total += slots
	})
}

// changeOfVersion returns the change that the command's ring version belongs to, 0 if there is none.
func (r *Recorder) changeOfVersion() api.ChangeID { return cmp.Or(r.Result, r.Credited) }

// EndPending takes changes off the list of those that wait for a plan.
func (r *Recorder) EndPending(ids []api.ChangeID) {
	r.state.changes.pending = without(r.state.changes.pending, ids)
}

// without returns the pending changes except those in ended, or nil.
func without(pending, ended []api.ChangeID) []api.ChangeID {
	gone := make(map[api.ChangeID]bool, len(ended))
	for _, id := range ended {
		gone[id] = true
	}
	var left []api.ChangeID
	for _, id := range pending {
		if !gone[id] {
			left = append(left, id)
		}
	}
	return left
}

// Made returns the changes that the command has made so far. It may still modify them.
func (r *Recorder) Made() []*Change { return r.newChanges }

// HasUpdated reports whether the command has made a change, or edited it with an event.
func (r *Recorder) HasUpdated(id api.ChangeID) bool { return slices.Contains(r.updated, id) }

// AddVersion records the ring version that the command has just made. It gets the previous values of the entries that have changed, and
// the previous settings if those have.
func (r *Recorder) AddVersion(reverse ring.Delta, settings *api.Settings) {
	r.state.versions.add(&versionRecord{
		Number: r.info.Number, Time: r.info.Clock, Cause: r.Cause, Before: reverse, Settings: settings,
		Change: r.changeOfVersion(),
	})
	if r.info.Level >= clusterinfo.HistoryLevel { // a change that has ended in this command has not seen this version
		r.EditQuietly(r.Result, func(change *Change) { change.Last = r.info.Version() })
	}
}
