package tenants

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/sharedlist"
)

// What the history says of erasures.
const (
	erasingResult = "deleted; nodes have yet to confirm the erasure"
	erasedResult  = "erased on all nodes"
)

// erasure is an erasure that was asked for. Its slices are replaced, never changed.
type erasure struct {
	ID    api.ChangeID
	Key   string `json:",omitempty"` // encoded; empty after the end
	Slot  api.Slot
	Since int64 // milliseconds
	// Position includes the deletion. It is nil until that is confirmed.
	Position *api.LogPosition `json:",omitempty"`
	Found    bool             `json:",omitempty"` // the deletion has found state or alarms
	Unknown  bool             `json:",omitempty"` // nothing shows that the key has ever existed
	Pending  []erasingNode    `json:",omitempty"` // in the order of their ids
	Cut      []api.NodeID     `json:",omitempty"` // in-sync replicas that can no longer send old records
	Removed  []api.NodeID     `json:",omitempty"`
	// AwaitsArchive says that the archiver has yet to confirm the position. InArchive is what it could not erase.
	AwaitsArchive bool     `json:",omitempty"`
	InArchive     string   `json:",omitempty"`
	Remains       []string `json:",omitempty"` // all that archives may still have; set at the end
}

// erasingNode is a node that has yet to confirm an erasure.
type erasingNode struct {
	Node    api.NodeID
	Round   uint64 // log index at which it got the task
	Problem string `json:",omitempty"`
}

// Erasures is the part with the erasures in progress, and the last api.ErasuresMax that have ended.
type Erasures struct {
	Open  []erasure `json:"open,omitempty"`
	Ended []erasure `json:"ended,omitempty"`
	// Records are those of the last api.ErasureRecordsMax erasures, in the order of their ids.
	Records []*history.ErasureRecord `json:"records,omitempty"`
}

func (*Erasures) check() error { return nil }

// restore keeps the records and the erasures in progress, also those that only the snapshot has.
func (all *Erasures) restore(t *Txn, from View, _ bool) {
	if t.before.info.Cluster != from.info.Cluster {
		*all = Erasures{}
	}
	all.adoptRecords(t, from)
	for _, e := range from.parts.Erasures.Open {
		if _, isKnown := all.find(e.ID); !isKnown {
			all.Open = append(slices.Clip(all.Open), e)
		}
	}
}

func (all *Erasures) rebuild(t *Txn, lost View) { all.adoptRecords(t, lost) }

// redact keeps only the records, without their keys.
func (all *Erasures) redact() {
	records := all.Records
	*all = Erasures{}
	for _, record := range records {
		nameless := *record
		nameless.Key, all.Records = "", append(all.Records, &nameless)
	}
}

func (all *Erasures) needsArchiving(before View) bool {
	return !sharedlist.IsShared(before.parts.Erasures.Records, all.Records)
}

// BeginErasure records an erasure before its key is deleted. So if the member ends after the deletion, the erasure is still listed.
type BeginErasure struct {
	Key  string   `json:"key"` // encoded
	Slot api.Slot `json:"slot"`
}

func (c BeginErasure) apply(t *Txn) *api.Problem {
	if _, err := api.DecodeKey(c.Key); err != nil || c.Key == "" || int(c.Slot) >= t.state.ring.Slots.Count() {
		return api.NewProblem(api.CodeInvalid, "the erasure has no valid key and slot")
	}
	all := &t.state.parts.Erasures
	if len(all.Open) >= api.ErasuresMax {
		return api.NewProblem(api.CodeConflict, "%d erasures wait for nodes; nothing was deleted", api.ErasuresMax).
			WithNext("start or remove those nodes: stead keys erasures")
	}
	change := t.changes.Add(api.ChangeKindData, "", api.ChangeDone)
	change.Words, change.Key, change.Detail, change.Finished = history.EraseWords, c.Key, history.WithoutResult, 0
	all.Open = append(slices.Clip(all.Open), erasure{ID: change.ID, Key: c.Key, Slot: c.Slot, Since: t.info.Clock})
	return nil
}

// StartErasure reports the outcome of an erasure's deletion, and gives all nodes their tasks. It also takes over the key's other
// erasures, whose deletions may be unconfirmed or lost.
type StartErasure struct {
	ID       api.ChangeID    `json:"id"`
	Key      string          `json:"key"` // encoded
	Position api.LogPosition `json:"position"`
	Found    bool            `json:"found,omitempty"`
	// Refused says why the deletion has changed nothing. Then the erasure ends.
	Refused api.Code `json:"refused,omitempty"`
}

func (c StartErasure) apply(t *Txn) *api.Problem {
	all := &t.state.parts.Erasures
	own, isKnown := all.find(c.ID)
	if !isKnown {
		return api.NewProblem(api.CodeNotFound, "there is no erasure %d", c.ID)
	}
	t.changes.Result = c.ID
	if c.Refused != "" {
		if own.Position == nil {
			all.Open = slices.DeleteFunc(slices.Clone(all.Open), func(e erasure) bool { return e.ID == c.ID })
			t.changes.Edit(c.ID, func(change *history.Change) {
				change.Detail, change.Finished = "failed: "+string(c.Refused), t.info.Clock
			})
		}
		return nil
	}
	all.Open = slices.Clone(all.Open)
	if own.Key == "" { // another erasure has taken it over, and has ended before this deletion
		all.Ended = slices.DeleteFunc(slices.Clone(all.Ended), func(e erasure) bool { return e.ID == c.ID })
		own.Key = c.Key
		all.Open = append(all.Open, own)
	}
	for i := range all.Open {
		e := &all.Open[i]
		if e.Found = e.Found || e.ID == c.ID && c.Found; e.Key != c.Key || e.Position != nil && c.Position.Before(*e.Position) {
			continue
		}
		e.Slot, e.Position, e.Pending, e.Cut = own.Slot, &c.Position, nil, nil
		e.AwaitsArchive, e.InArchive = t.state.archives.Current != nil, ""
		for _, node := range t.state.ring.Nodes.List() {
			if !node.Static() {
				e.ask(node.Registration.ID, t.info.Index)
			}
		}
		e.Unknown = t.info.Level >= clusterinfo.RecoveryLevel && !e.Found && !e.isKeyKnownTo(t.before)
		t.changes.Edit(e.ID, func(change *history.Change) { change.Finished = t.info.Clock })
		all.setResult(t, *e, erasingResult)
	}
	all.endFinished(t)
	return nil
}

// ask gives a node a new round of the task.
func (e *erasure) ask(node api.NodeID, round uint64) {
	i, found := e.search(node)
	if e.Pending = slices.Clone(e.Pending); found {
		e.Pending[i].Round = round
	} else {
		e.Pending = slices.Insert(e.Pending, i, erasingNode{Node: node, Round: round})
	}
}

func (e *erasure) search(node api.NodeID) (int, bool) {
	return slices.BinarySearchFunc(e.Pending, node, func(n erasingNode, id api.NodeID) int { return cmp.Compare(n.Node, id) })
}

// ReportErasures has the results of a node's attempts.
type ReportErasures struct {
	Node api.NodeID `json:"node"`
	api.ErasureReport
}

func (c ReportErasures) apply(t *Txn) *api.Problem {
	if problem := t.state.CheckErasing(c.Node, c.Store); problem != nil {
		return problem
	}
	all := &t.state.parts.Erasures
	all.Open = slices.Clone(all.Open)
	for _, result := range c.Results {
		if i := slices.IndexFunc(all.Open, func(e erasure) bool { return e.ID == result.ID }); i >= 0 {
			all.Open[i].report(t.state, c.Node, result)
		}
	}
	all.endFinished(t)
	return nil
}

// report takes a node's result. Until an in-sync replica has confirmed, it can send old records to a new replica that has confirmed
// already. So its first confirmation gives the slot's other replicas another round.
func (e *erasure) report(state View, node api.NodeID, result api.ErasureResult) {
	i, isPending := e.search(node)
	if !isPending || e.Pending[i].Round != result.Round {
		return
	}
	if e.Pending = slices.Clone(e.Pending); result.Problem != "" {
		e.Pending[i].Problem = result.Problem
		return
	}
	e.Pending = slices.Delete(e.Pending, i, i+1)
	config := state.ring.SlotConfig(e.Slot)
	replicas := slices.Clone(config.Want)
	for _, replica := range config.ISR {
		replicas = append(replicas, replica.Node)
	}
	if slices.Contains(e.Cut, node) || !slices.Contains(replicas[len(config.Want):], node) {
		return
	}
	e.Cut = append(slices.Clip(e.Cut), node)
	for _, other := range replicas {
		if other != node && state.ring.Nodes.Get(other) != nil {
			e.ask(other, state.info.Index)
		}
	}
}

// endFinished stops waiting for nodes that were removed and for an archive that is off, and ends the erasures that wait for nothing.
func (all *Erasures) endFinished(t *Txn) {
	var open []erasure
	for _, e := range all.Open {
		isGone := func(n erasingNode) bool { return t.state.ring.Nodes.Get(n.Node) == nil }
		for _, node := range e.Pending {
			if isGone(node) {
				e.Removed = append(slices.Clip(e.Removed), node.Node)
			}
		}
		if slices.ContainsFunc(e.Pending, isGone) {
			e.Pending = slices.DeleteFunc(slices.Clone(e.Pending), isGone)
		}
		e.AwaitsArchive = e.AwaitsArchive && t.state.archives.Current != nil
		if e.Position == nil || len(e.Pending) > 0 || e.AwaitsArchive {
			open = append(open, e)
			continue
		}
		result := erasedResult
		if len(e.Removed) > 0 {
			result = fmt.Sprintf("not erased on nodes that were removed: %v", e.Removed)
		}
		if e.Remains = e.remainsIn(t.state.archives); len(e.Remains) > 0 {
			result += "; archives may still have the key"
		} else if t.state.archives.Current != nil {
			result += "; erased in the archive"
		}
		if e.Unknown {
			result = "no such key was known; " + result
		}
		all.setResult(t, e, result)
		e.Key, e.Pending, e.Cut = "", nil, nil
		all.Ended = append(slices.Clip(all.Ended[max(0, len(all.Ended)+1-api.ErasuresMax):]), e)
	}
	all.Open = open
}
