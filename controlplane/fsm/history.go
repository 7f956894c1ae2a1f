package fsm

import (
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Limits on the history. A request for something older gets a 410 that names the oldest entry.
const (
	changesMax            = 1000
	changesMaxWithPending = 100_000 // if pending changes keep older ones from being dropped
	historyBytesMax       = 32 << 20
	versionOverhead       = 256 // bytes that a ring version needs besides its entries
)

// Change is an entry of the history: something that changed the cluster, or is to change it.
type Change struct {
	ID          api.ChangeID
	Kind        string
	Node        api.NodeID
	Actor       string
	Time        int64
	Finished    int64 // 0 until it has finished
	First, Last api.Version
	Status      api.ChangeStatus
	Progress    api.Progress
	Lossy       bool
	LeavesState int
	Detail      string
	Words       string `json:",omitempty"` // description, if kind and node are not enough
	Updated     uint64 `json:",omitempty"` // log index of the last update
	// With is the later change that this one was planned together with. Both finish at the same time.
	With api.ChangeID `json:",omitempty"`
	// ReplicasBefore is the number of replicas that slots had before the change, 0 if the change did not set another one.
	ReplicasBefore int `json:",omitempty"`
	// Overtaken is how many slots of a running change a later change took over before they arrived.
	Overtaken int `json:",omitempty"`
	// Key is the encoded key that the change is about. API leaves it out, because only operators may see it.
	Key string `json:",omitempty"`

	want wantTable // that the plan for this change led to; empty before
}

// cause describes the change in a few words.
func (c *Change) cause() string {
	if c.Words != "" {
		return c.Words
	}
	if c.Node == "" {
		return c.Kind
	}
	return c.Kind + " " + string(c.Node)
}

// API returns the change as all who may read see it: without keys, and without its wanted replicas.
func (c *Change) API() api.Change { return c.withoutKeys().ForOperators() }

// ForOperators is API with all that a command has reported, which may name keys.
func (c *Change) ForOperators() api.Change {
	shown := api.Change{
		ID: c.ID, Kind: c.Kind, Node: c.Node, Cause: c.cause(), Actor: c.Actor,
		Time: time.UnixMilli(c.Time).UTC(), First: c.First, Last: c.Last,
		Status: c.Status, Progress: c.Progress, Lossy: c.Lossy, LeavesState: c.LeavesState, Detail: c.Detail,
		Updated: c.Updated,
	}
	if c.Finished != 0 {
		finished := time.UnixMilli(c.Finished).UTC()
		shown.Finished = &finished
	}
	return shown
}

// IsExpiry reports whether the change gives the slots of a node to others because the node is down.
func (c *Change) IsExpiry() bool { return c.Kind == "expire" || c.Kind == "leave" || c.Kind == "out" }

// Planned reports whether there was a plan for the change.
func (c *Change) Planned() bool { return c.want.replicas > 0 }

// Want returns the wanted replicas of every slot that the change led to, nil if there was no plan for it yet.
func (c *Change) Want() [][]api.NodeID { return c.want.ids() }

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

func (r *versionRecord) size() int { return versionOverhead + r.Before.Size() }

// recordVersion adds a ring version, and drops the oldest ones beyond the limit.
func (s *State) recordVersion(record *versionRecord) {
	s.versions = s.versions.append(record)
	s.history += record.size()
	for len(s.versions.items) > 1 && s.history > historyBytesMax {
		s.history -= s.versions.items[0].size()
		s.versions = s.versions.trimFront(1)
	}
}

// Changes returns up to limit changes older than before, the newest first. If before is 0 it starts with the newest
// change. more reports whether there are older ones.
func (s *State) Changes(before api.ChangeID, limit int) (list []*Change, more bool) {
	for i := len(s.changes) - 1; i >= 0; i-- {
		if before != 0 && s.changes[i].ID >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, s.changes[i])
	}
	return list, false
}

// OldestChange returns the ID of the oldest change that is kept, 0 if there is none.
func (s *State) OldestChange() api.ChangeID {
	if len(s.changes) == 0 {
		return 0
	}
	return s.changes[0].ID
}

// Change returns a change. The problem says whether it never existed or is no longer kept.
func (s *State) Change(id api.ChangeID) (*Change, *api.Problem) {
	switch oldest := s.OldestChange(); {
	case id == 0 || id > s.lastID:
		return nil, api.NewProblem(api.CodeChangeUnknown, "there is no change %d; the newest is %d", id, s.lastID)
	case id < oldest:
		problem := api.NewProblem(api.CodeChangeGone, "change %d is no longer kept; the oldest is %d", id, oldest)
		problem.Oldest = fmt.Sprint(oldest)
		return nil, problem
	default:
		return s.changes[id-oldest], nil
	}
}

// Pending returns the changes that wait for a plan.
func (s *State) Pending() []*Change {
	if len(s.pending) == 0 {
		return nil
	}
	waiting := make([]*Change, 0, len(s.pending))
	for _, id := range s.pending {
		if oldest := s.OldestChange(); id >= oldest {
			waiting = append(waiting, s.changes[id-oldest])
		}
	}
	return waiting
}

// RunningChanges returns the changes that move slots, without those that were planned together with a later one.
func (s *State) RunningChanges() []*Change {
	var running []*Change
	for _, change := range s.changes {
		if change.Status == api.ChangeRunning && change.With == 0 {
			running = append(running, change)
		}
	}
	return running
}

// HeldChanges returns the changes that the eviction governor holds.
func (s *State) HeldChanges() []*Change {
	var held []*Change
	for _, change := range s.changes {
		if change.Status == api.ChangeHeld {
			held = append(held, change)
		}
	}
	return held
}

// trimChanges drops the oldest changes. From level 2 on it keeps changes that wait for a plan, and all later ones: if
// thousands of nodes fail at once, the eviction governor must see all of them.
func (s *State) trimChanges() {
	excess := len(s.changes) - changesMax
	if s.Level >= 2 && len(s.pending) > 0 {
		oldest := s.OldestChange()
		beforePending := int(max(s.pending[0], oldest) - oldest)
		excess = max(min(excess, beforePending), len(s.changes)-changesMaxWithPending)
	}
	for ; excess > 0; excess-- {
		s.lastDropped = max(s.lastDropped, s.changes[0].Updated)
		s.changes = s.changes[1:]
	}
}

// updateIndex returns the log index with which updates of changes are dated. Members of level 1 do not date them.
func (s *State) updateIndex() uint64 {
	if s.Level < EventsLevel {
		return 0
	}
	return s.Index
}

// OldestVersion returns the oldest ring version that At can rebuild.
func (s *State) OldestVersion() api.Version {
	return api.Version{Generation: s.Generation, Number: s.Number - uint64(len(s.versions.items))}
}

// Versions returns up to limit ring versions older than before, the newest first. If before is 0 it starts with the
// present version. more reports whether there are older ones.
func (s *State) Versions(before uint64, limit int) (list []api.RingVersion, more bool) {
	list = []api.RingVersion{}
	for i := len(s.versions.items) - 1; i >= 0; i-- {
		if before != 0 && s.versions.items[i].Number >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, s.versions.items[i].api(s.Generation))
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
	for i := len(s.versions.items) - 1; i >= 0 && s.versions.items[i].Number > number; i-- {
		at.undo(s.versions.items[i])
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
