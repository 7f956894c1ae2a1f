package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Rebuild makes a new cluster the successor of one that is lost, so that the backups of that one fit. The cluster gets the
// settings and the history in a snapshot, and keeps its own ID: nodes of the lost cluster cannot join it.
//
// It has no nodes afterwards. Its nodes see another hash key in the ring. Those without data start again and register; the others
// stop, and keep their data.
type Rebuild struct {
	Snapshot []byte `json:"snapshot"` // as in Restore
}

func (c Rebuild) apply(t *txn) *api.Problem {
	from, err := Restore{Snapshot: c.Snapshot}.state()
	if err != nil {
		return api.NewProblem(api.CodeSnapshotDamaged, "%v", err)
	}
	if problem := c.check(t.before, from); problem != nil {
		return problem
	}
	next := &t.state
	next.Clock = max(next.Clock, from.Clock)
	t.header.Time = next.Clock
	next.Settings = from.Settings.WithoutNodes()
	if next.Level >= api.RecoveryLevel {
		next.kind = from.kind
	}
	next.Generation = max(next.Generation, from.Generation) + 1
	next.Number = max(next.Number, from.Number) + 1
	next.versions = versionLog{}
	next.nodes, next.removed, next.recovering = nodeTable{}, nil, 0
	next.slotsIndex, next.planIndex = next.Index, next.Index
	t.clearSlots()
	next.changes.prepend(from.changes, next)
	t.ownChanges = true
	t.adoptParts(func(p part) { p.rebuild(t, from) })
	change := t.addChange("rebuild", "", api.ChangeDone)
	change.Lossy = true
	change.Detail = fmt.Sprintf("from a snapshot of cluster %s, %s", from.Cluster, from.Time().Format(time.RFC3339))
	return nil
}

// check refuses a snapshot that the cluster's nodes would not notice, or with which they could not register again.
func (Rebuild) check(s, from *State) *api.Problem {
	if problem := s.CheckRestore(from, true); problem != nil {
		return problem
	}
	switch {
	case from.Settings.HashKey == s.Settings.HashKey:
		return api.NewProblem(api.CodeConflict, "the cluster has the hash key of the snapshot already")
	case max(s.Generation, from.Generation) >= api.GenerationMax:
		return api.NewProblem(api.CodeSnapshotDamaged, "it is of the last generation")
	}
	rebuilt := *s
	rebuilt.Settings, rebuilt.parts.Programs = from.Settings, from.parts.Programs
	for _, node := range s.Nodes() {
		again := node.Registration
		again.SlotBits = 0
		if problem := cmp.Or(from.checkServedBy(again.Kind()), rebuilt.checkRegistration(again)); problem != nil {
			return api.NewProblem(api.CodeServiceMismatch, "node %s does not fit the snapshot: %s", again.ID, problem.Detail).
				WithNext("start new members and nodes of the kind that the lost cluster had; stead snapshot inspect shows its settings")
		}
	}
	return nil
}

// clearSlots makes all slots such that no node has had them in this generation.
func (t *txn) clearSlots() {
	s := &t.state
	count := 1 << s.Settings.SlotBits
	s.slots, s.want = newSlotTable(count), newWantTable(count, s.Settings.Replicas)
	slot := Slot{Epoch: api.EpochFloor(s.Generation) + 1, Primary: ring.NoNode, Kind: KindNone}
	if s.HandsOver() {
		slot.Updated = s.Index
	} else {
		s.tableIndex = s.Index
	}
	for number := range count {
		s.slots.set(ring.Slot(number), slot)
	}
}

// prepend puts the changes of a lost cluster before this one's. None of them has a plan or an event afterwards, because
// their nodes are gone.
func (l *changeLog) prepend(lost changeLog, rebuilt *State) {
	l.list, l.pending = slices.Concat(lost.list, l.list), nil
	for i, change := range l.list {
		edited := *change
		edited.want, edited.Updated = wantTable{}, 0
		if i >= len(lost.list) {
			edited.ID, edited.With = lost.lastID+api.ChangeID(i-len(lost.list)+1), 0
			if change.With != 0 {
				edited.Detail = "" // it names the other change by its earlier ID
			}
			if rebuilt.Level >= api.HistoryLevel {
				edited.First, edited.Last = rebuilt.Version(), rebuilt.Version() // the ledger has the lost cluster's versions
			}
		}
		if change.isUnfinished() {
			edited.Status, edited.Finished = api.ChangeSuperseded, rebuilt.Clock
		}
		l.list[i], l.lastID = &edited, edited.ID
	}
}
