package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Limits on the list of changes. From api.HistoryLevel on, older ones are in the ledger.
const (
	changesMax            = 1000
	changesMaxWithPending = 100_000 // if pending changes keep older ones from being dropped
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

	// A change from the ledger has no keys and no wanted replicas.
	isShelved, wasPlanned bool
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

func (c *Change) isUnfinished() bool { return isUnfinished(c.Status) }

func isUnfinished(status api.ChangeStatus) bool {
	return status == api.ChangePending || status == api.ChangeRunning || status == api.ChangeHeld
}

// Planned reports whether there was a plan for the change.
func (c *Change) Planned() bool { return c.want.replicas > 0 || c.wasPlanned }

// Want returns the wanted replicas of every slot that the change led to, nil if there was no plan for it yet, or if it has left the list.
func (c *Change) Want() [][]api.NodeID { return c.want.ids() }

// Gives reports whether the plan for the change wanted any slot on a node, as far as the change still knows.
func (c *Change) Gives(node api.NodeID) bool {
	index := slices.Index(c.want.names, node)
	return index >= 0 && slices.ContainsFunc(c.want.chunks[:], func(chunk []ring.NodeIndex) bool { return slices.Contains(chunk, ring.NodeIndex(index)) })
}

// changeLog is the history. Commands change it with txn.addChange and editChange, which copy it first.
type changeLog struct {
	list    []*Change // in ascending order
	lastID  api.ChangeID
	pending []api.ChangeID // changes that wait for a plan
	// lastDropped is the log index of the last update of any change that is no longer kept.
	lastDropped uint64
	// incidental is how many of the newest changes If-Match ignores, such as those that only give a cause to moves; see movecauses.go.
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

// newest returns the newest change of the list that matches, or nil.
func (l *changeLog) newest(matches func(*Change) bool) *Change {
	for _, change := range slices.Backward(l.list) {
		if matches(change) {
			return change
		}
	}
	return nil
}

// lastDeliberate returns the ID of the newest change that is not incidental.
func (l *changeLog) lastDeliberate() api.ChangeID { return l.lastID - l.incidental }

// isNewest reports whether only incidental changes follow a change.
func (l *changeLog) isNewest(id api.ChangeID) bool { return l.lastDeliberate() <= id && id <= l.lastID }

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
func (s *State) Changes(before api.ChangeID, limit int) (list []*Change, more bool) {
	for i := len(s.changes.list) - 1; i >= 0; i-- {
		if before != 0 && s.changes.list[i].ID >= before {
			continue
		}
		if len(list) == limit {
			return list, true
		}
		list = append(list, s.changes.list[i])
	}
	return list, false
}

// OldestChange returns the ID of the oldest change of the list, 0 if there is none.
func (s *State) OldestChange() api.ChangeID { return s.changes.oldest() }

func (l *changeLog) oldest() api.ChangeID {
	if len(l.list) == 0 {
		return 0
	}
	return l.list[0].ID
}

// Change returns a change of the list. The problem says whether it never existed or has left the list. Past.Change knows more.
func (s *State) Change(id api.ChangeID) (*Change, *api.Problem) {
	switch change := s.changes.find(id); {
	case id == 0 || id > s.changes.lastID:
		return nil, api.NewProblem(api.CodeChangeUnknown, "there is no change %d; the newest is %d", id, s.changes.lastID)
	case change == nil:
		problem := api.NewProblem(api.CodeChangeGone, "change %d is no longer kept; the oldest is %d", id, s.OldestChange())
		if s.Level >= api.HistoryLevel {
			problem.Detail = fmt.Sprintf("change %d has ended, and is not among the newest %d", id, changesMax)
		}
		problem.Oldest = fmt.Sprint(s.OldestChange())
		return nil, problem
	default:
		return change, nil
	}
}

// Pending returns the changes that wait for a plan.
func (s *State) Pending() []*Change { return s.changes.waiting() }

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
func (s *State) RunningChanges() []*Change {
	var running []*Change
	for _, change := range s.changes.list {
		if change.Status == api.ChangeRunning && change.With == 0 {
			running = append(running, change)
		}
	}
	return running
}

// HeldChanges returns the changes that the eviction governor defers.
func (s *State) HeldChanges() []*Change {
	var held []*Change
	for _, change := range s.changes.list {
		if change.Status == api.ChangeHeld {
			held = append(held, change)
		}
	}
	return held
}

// trim drops the oldest changes from a list that no other state has. It returns those that the ledger gets.
func (l *changeLog) trim(level int) (dropped []*Change) {
	if level < api.HistoryLevel {
		l.trimFront(level)
		return nil
	}
	excess := len(l.list) - changesMax
	if excess <= 0 {
		return nil
	}
	// A change that has ended late stays until later ones have followed its last event, so that readers of events do not miss it.
	newestBegin := l.list[excess].Time
	kept := make([]*Change, 0, excess)
	for i, change := range l.list[:excess] {
		endedLate := change.Finished > newestBegin && classOf(change.Kind, change.Actor) != classData
		hasRoom := len(l.list)-i <= changesMaxWithPending
		if (change.isUnfinished() || endedLate) && hasRoom {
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

// trimFront is trim below api.HistoryLevel. From level 2 on it keeps changes that wait for a plan, and all later ones: if
// thousands of nodes fail at once, the eviction governor must see all of them.
func (l *changeLog) trimFront(level int) {
	excess := len(l.list) - changesMax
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

func (s *State) checkChanges() error {
	l := &s.changes
	next := l.lastID
	for _, change := range slices.Backward(l.list) {
		mayHaveGap := s.Level >= api.HistoryLevel && next != l.lastID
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
