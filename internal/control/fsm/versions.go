package fsm

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Limits on the ring versions that are kept. A request for an older one gets a 410 that names the oldest.
const (
	historyBytesMax = 32 << 20
	versionOverhead = 256 // bytes that a ring version needs besides its entries
)

// versionLog has the latest ring versions of this generation, the oldest first.
type versionLog struct {
	records sharedList[*versionRecord]
	bytes   int // that the records need
}

// add adds a ring version, and drops the oldest ones beyond the limit.
func (l *versionLog) add(record *versionRecord) {
	l.records = l.records.append(record)
	l.bytes += record.size()
	for len(l.records.items) > 1 && l.bytes > historyBytesMax {
		l.bytes -= l.records.items[0].size()
		l.records = l.records.trimFront(1)
	}
}

// newest returns the record of the present version. There must be one.
func (l *versionLog) newest() *versionRecord { return l.records.items[len(l.records.items)-1] }

// versionRecord says how to rebuild the previous ring version from the one with this number.
type versionRecord struct {
	Number   uint64
	Time     int64
	Change   api.ChangeID
	Cause    string
	Before   ring.Delta    // previous values of the entries that changed
	Settings *api.Settings // previous ones, if they changed
}

func (r *versionRecord) api(generation uint64) api.RingVersion {
	return api.RingVersion{
		Version: api.Version{Generation: generation, Number: r.Number},
		Time:    time.UnixMilli(r.Time).UTC(),
		Change:  r.Change, Cause: r.Cause,
		Slots: len(r.Before.Slots), Nodes: len(r.Before.Nodes),
	}
}

// replicas returns the number of replicas of each slot in Before, 0 if it has no slots.
func (r *versionRecord) replicas() int {
	if len(r.Before.Slots) == 0 {
		return 0
	}
	return len(r.Before.Owners) / len(r.Before.Slots)
}

// primaryBefore returns the previous primary of the slot at a position in Before.
func (r *versionRecord) primaryBefore(i int) ring.NodeIndex { return r.Before.Owners[i*r.replicas()] }

func (r *versionRecord) size() int { return versionOverhead + r.Before.Size() }

// OldestVersion returns the oldest ring version that At can rebuild.
func (s *State) OldestVersion() api.Version {
	return api.Version{Generation: s.Generation, Number: s.Number - uint64(len(s.versions.records.items))}
}

// Versions returns up to limit ring versions older than before, the newest first. If before is 0 it starts with the
// present version. more reports whether there are older ones.
func (s *State) Versions(before uint64, limit int) (list []api.RingVersion, more bool) {
	list = []api.RingVersion{}
	for i := len(s.versions.records.items) - 1; i >= 0; i-- {
		if before != 0 && s.versions.records.items[i].Number >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, s.versions.records.items[i].api(s.Generation))
	}
	return list, false
}

// RingAt is the ring at an earlier version.
type RingAt struct {
	Table    *ring.Table
	Settings api.Settings
}

// At rebuilds the ring at an earlier version of this generation.
func (s *State) At(number uint64) (RingAt, *api.Problem) { return s.before(number, s.Table) }

// AtFrom does what At does. It is faster, because it begins with the table of the present version.
func (s *State) AtFrom(present *ring.Table, number uint64) (RingAt, *api.Problem) {
	return s.before(number, present.Clone)
}

func (s *State) before(number uint64, present func() *ring.Table) (RingAt, *api.Problem) {
	if number > s.Number {
		return RingAt{}, api.NewProblem(api.CodeVersionUnknown, "there is no version %d; the newest is %d", number, s.Number)
	}
	if oldest := s.OldestVersion(); number < oldest.Number {
		problem := api.NewProblem(api.CodeVersionGone, "version %d is no longer kept; the oldest is %d", number, oldest.Number)
		problem.Oldest = oldest.String()
		return RingAt{}, problem
	}
	at := RingAt{Table: present(), Settings: s.Settings}
	for i := len(s.versions.records.items) - 1; i >= 0 && s.versions.records.items[i].Number > number; i-- {
		at.undo(s.versions.records.items[i])
	}
	at.Table.Version.Number = number
	at.Table.Previous = number - min(1, number)
	return at, nil
}

func (r *RingAt) undo(record *versionRecord) {
	for _, entry := range record.Before.Nodes {
		r.Table.Nodes[entry.Index] = entry.Node
	}
	replicas := record.replicas()
	if replicas > 0 {
		r.resize(replicas) // if the number changed, the record has all slots
	}
	for i, slot := range record.Before.Slots {
		r.Table.Epochs[slot] = record.Before.Epochs[i]
		copy(r.Table.ReplicasOf(slot), record.Before.Owners[i*replicas:(i+1)*replicas])
	}
	if record.Settings != nil {
		r.Settings = *record.Settings
	}
}
