package history

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/control/ledger"
)

// ForRestore returns what a restore uses of a history. One from below clusterinfo.HistoryLevel gets a ledger in place of its versions.
func (v View) ForRestore(present func() *ring.Table) State {
	lean := State{changes: *v.changes, ledger: *v.ledger}
	if v.info.Cluster != "" {
		lean.ledger = v.ledgerOrVersions(present)
	}
	return lean
}

// Source is a history that a new generation may continue.
type Source struct {
	History View
	Table   func() *ring.Table // returns its ring
}

// Restore begins a generation with the longer of two histories: the cluster's own, and that of a snapshot. It keeps the ledger of the
// same one, because a ledger names changes by their IDs.
//
// isSameShape says that both rings have the same numbers of slots and replicas. hasRunSince says that the members have run all the time,
// and so know what happened after the snapshot.
func (r *Recorder) Restore(own, from Source, isSameShape, hasRunSince bool) {
	*r.state.versions = versionLog{}
	r.state.changes.adopt(r, from.History, isSameShape)
	r.ownChanges = true
	switch {
	case r.info.Level < clusterinfo.HistoryLevel:
	case keepsOwnHistory(own.History, from.History) && hasRunSince:
		*r.state.ledger = own.endedLedger()
	default:
		r.adoptLedger(from)
	}
}

// Rebuild begins a generation with the history of a lost cluster, before this one's.
func (r *Recorder) Rebuild(lost Source) {
	*r.state.versions = versionLog{}
	r.state.changes.prepend(*lost.History.changes, r.state)
	r.ownChanges = true
	if r.info.Level >= clusterinfo.HistoryLevel {
		r.adoptLedger(lost)
	}
}

func (r *Recorder) adoptLedger(from Source) {
	*r.state.ledger, r.unknownSince = from.endedLedger(), from.History.info.Clock
}

// endedLedger returns the ledger of a state whose generation ends.
func (s Source) endedLedger() Ledger {
	ended, info := s.History.ledgerOrVersions(s.Table), s.History.info
	ended.Moves = ended.Moves.End(ledger.Point{Version: info.Version(), Time: info.Clock})
	return ended
}

// keepsOwnHistory reports whether a state that restores another one has the longer history.
func keepsOwnHistory(own, from View) bool { return own.changes.lastID >= from.changes.lastID }

// adopt keeps the longer of the two histories, and ends the changes in it that are not done.
func (l *changeLog) adopt(r *Recorder, from View, isSameShape bool) {
	own := keepsOwnHistory(r.before, from)
	if !own {
		l.list, l.lastID = from.changes.list, from.changes.lastID
	}
	l.list, l.pending = slices.Clone(l.list), nil
	for i, change := range l.list {
		edited := *change
		if own && !isSameShape {
			edited.WantTable = wanttable.Table{} // it has another number of slots or replicas
		}
		if change.IsUnfinished() {
			edited.Status, edited.Finished, edited.Updated = api.ChangeSuperseded, r.info.Clock, r.updateIndex()
		}
		l.list[i] = &edited
	}
}

// prepend puts the changes of a lost cluster before this one's. None of them has a plan or an event afterwards, because
// their nodes are gone.
func (l *changeLog) prepend(lost changeLog, rebuilt View) {
	l.list, l.pending = slices.Concat(lost.list, l.list), nil
	for i, change := range l.list {
		edited := *change
		edited.WantTable, edited.Updated = wanttable.Table{}, 0
		if i >= len(lost.list) {
			edited.ID, edited.With = lost.lastID+api.ChangeID(i-len(lost.list)+1), 0
			if change.With != 0 {
				edited.Detail = "" // it names the other change by its earlier ID
			}
			if rebuilt.info.Level >= clusterinfo.HistoryLevel {
				edited.First, edited.Last = rebuilt.info.Version(), rebuilt.info.Version() // the ledger has the lost cluster's versions
			}
		}
		if change.IsUnfinished() {
			edited.Status, edited.Finished = api.ChangeSuperseded, rebuilt.info.Clock
		}
		l.list[i], l.lastID = &edited, edited.ID
	}
}
