package history

import (
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/sharedlist"
)

// Limits on the ring versions that are kept. A request for an older one gets a 410 that names the oldest.
const (
	// Limit (history): the ring versions, with followers and epochs. That is about 60,000 versions.
	historyBytesMax = 32 << 20
	versionOverhead = 256 // bytes that a ring version needs besides its entries
)

// versionLog has the latest ring versions of this generation, the oldest first.
type versionLog struct {
	records sharedlist.List[*versionRecord]
	bytes   int // that the records need
}

// add adds a ring version, and drops the oldest ones beyond the limit.
func (l *versionLog) add(record *versionRecord) {
	l.records = l.records.Append(record)
	l.bytes += record.size()
	for len(l.records.Items) > 1 && l.bytes > historyBytesMax {
		l.bytes -= l.records.Items[0].size()
		l.records = l.records.TrimFront(1)
	}
}

// newest returns the record of the present version. There must be one.
func (l *versionLog) newest() *versionRecord { return l.records.Items[len(l.records.Items)-1] }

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
func (v View) OldestVersion() api.Version {
	return api.Version{Generation: v.info.Generation, Number: v.info.Number - uint64(len(v.versions.records.Items))}
}

// Versions returns up to limit ring versions older than before, the newest first. If before is 0 it starts with the
// present version. more reports whether there are older ones.
func (v View) Versions(before uint64, limit int) (list []api.RingVersion, more bool) {
	list = []api.RingVersion{}
	for _, record := range slices.Backward(v.versions.records.Items) {
		if before != 0 && record.Number >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, record.api(v.info.Generation))
	}
	return list, false
}

// RingAt is the ring at an earlier version.
type RingAt struct {
	Table    *ring.Table
	Settings api.Settings
}

// At rebuilds the ring at an earlier version of this generation. present returns a table of the present version, which At modifies.
func (v View) At(number uint64, present func() *ring.Table) (RingAt, *api.Problem) {
	if number > v.info.Number {
		return RingAt{}, api.NewProblem(api.CodeVersionUnknown, "there is no version %d; the newest is %d", number, v.info.Number)
	}
	if oldest := v.OldestVersion(); number < oldest.Number {
		problem := api.NewProblem(api.CodeVersionGone, "version %d is no longer kept; the oldest is %d", number, oldest.Number)
		problem.Oldest = oldest.String()
		return RingAt{}, problem
	}
	at := RingAt{Table: present(), Settings: v.info.Settings}
	for i := len(v.versions.records.Items) - 1; i >= 0 && v.versions.records.Items[i].Number > number; i-- {
		at.undo(v.versions.records.Items[i])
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

// resize gives the table of an earlier ring version its number of replicas.
func (r *RingAt) resize(replicas int) {
	if replicas == r.Table.Replicas {
		return
	}
	resized := ring.NewTable(r.Table.Cluster, r.Table.Bits, replicas)
	r.Table.Replicas, r.Table.Owners = replicas, resized.Owners
}

func (v View) checkVersions(present func() *ring.Table) error {
	for i, record := range v.versions.records.Items {
		if want := v.info.Number - uint64(len(v.versions.records.Items)-1-i); record.Number != want {
			return fmt.Errorf("version %d is stored in the place of %d", record.Number, want)
		}
	}
	oldest, problem := v.At(v.OldestVersion().Number, present)
	if problem != nil {
		return problem
	}
	return oldest.Table.Validate()
}
