package fsm

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Want is a result of the planner: the replicas that every slot should have. With state none the slots move in the same
// command; in a managed cluster their primaries move them step by step.
type Want struct {
	PlanBase uint64         `json:"base"`               // State.PlanBase at the time of planning; the command is refused if it has changed
	Want     []byte         `json:"want"`               // R big-endian uint16 node indexes per slot; see PackWant
	Changes  []api.ChangeID `json:"changes"`            // pending changes that the plan includes
	Homes    *Homes         `json:"homes,omitempty"`    // nil: they stay
	Replicas int            `json:"replicas,omitempty"` // State.ReplicasDue, if that is another number
}

func (c Want) apply(t *txn) *api.Problem {
	if c.PlanBase != t.before.PlanBase() {
		return outdatedPlan()
	}
	if problem := t.setReplicas(cmp.Or(c.Replicas, t.state.Settings.Replicas)); problem != nil {
		return problem
	}
	rows, problem := t.unpackRows(c.Want)
	if problem != nil {
		return problem
	}
	if problem := t.state.parts.Placement.setHomes(t, c.Homes); problem != nil {
		return problem
	}
	if t.state.HandsOver() {
		if c.Replicas != 0 && len(c.Changes) > 0 {
			t.editChange(c.Changes[len(c.Changes)-1], t.noteResize)
		}
		t.setWants(rows, c.Changes, c.Replicas != 0)
		t.startChanges(c.Changes)
		return nil
	}
	flipped := t.flip(rows, c.Changes, t.state.hasKind(c.Changes, "rebalance"))
	t.finishPlanned(c.Changes, rows, flipped)
	return nil
}

// replaceWants sets the wanted replicas of all slots, with state none.
func (t *txn) replaceWants(rows []ring.NodeIndex) {
	t.state.want = t.state.want.replace(rows, t.state.nodes.names())
	t.state.tableIndex = t.state.Index
}

// unpackRows reads the wanted replicas of all slots. It refuses replicas on nodes that are not registered or about to be
// removed.
func (t *txn) unpackRows(packed []byte) ([]ring.NodeIndex, *api.Problem) {
	replicas := t.state.Settings.Replicas
	rows, err := unpackWant(packed, t.state.slots.count()*replicas)
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("want")
	}
	for i, index := range rows {
		if index == ring.NoNode {
			continue
		}
		if t.state.NodeAt(index) == nil || t.isLeaving(index) {
			return nil, api.NewProblem(api.CodeInvalid, "slot %d wants node index %d, which no node has", i/replicas, index).InField("want")
		}
		for j := i - i%replicas; j < i; j++ {
			if rows[j] == index || rows[j] == ring.NoNode {
				return nil, api.NewProblem(api.CodeInvalid, "slot %d wants node index %d twice or after a gap", i/replicas, index).InField("want")
			}
		}
	}
	return rows, nil
}

// flipCount counts what flip did.
type flipCount struct {
	total       int // slots whose primary changed
	leavesState int // slots among them whose previous primary keeps the state, which does not move
	lossy       bool
}

// flip makes each slot the own slot of its wanted node, at once, on behalf of some pending changes. Only clusters with state none do this.
// With isRebalance, the lent slots are spread over the present stand-ins too.
func (t *txn) flip(rows []ring.NodeIndex, planned []api.ChangeID, isRebalance bool) flipCount {
	t.state.changes.pending = without(t.state.changes.pending, planned)
	if t.state.Lends() {
		t.updateAway()
	}
	var count flipCount
	l := newLending(t)
	takers := l.takers(rows, isRebalance)
	for number, slot := range t.state.slots.all() {
		if slot.Recovering() || !l.placeAsPlanned(number, rows[number], takers) {
			continue
		}
		count.total++
		if previous := t.state.NodeAt(slot.Primary); previous != nil {
			count.leavesState++
			count.lossy = count.lossy || previous.Status == api.NodeDown || t.isLeaving(slot.Primary)
		}
	}
	return count
}

// finishPlanned marks the changes that a plan included as done. The moves are attributed to the last of them.
func (t *txn) finishPlanned(ids []api.ChangeID, rows []ring.NodeIndex, flipped flipCount) {
	t.replaceWants(rows)
	planned := t.state.want
	if t.state.Lends() {
		t.replaceWants(t.state.primaries()) // a slot that is lent is where it should be
	}
	version := t.state.Version()
	if flipped.total > 0 {
		version.Number++
	}
	for i, id := range ids {
		last := i == len(ids)-1
		t.editChange(id, func(change *Change) {
			change.Status, change.Finished, change.Last = api.ChangeDone, t.header.Time, version
			change.want = planned
			if !last && t.state.Level >= api.HistoryLevel {
				change.With = ids[len(ids)-1]
			}
			if !last {
				change.Detail = joinDetail(change.Detail, fmt.Sprintf("planned together with change %d", ids[len(ids)-1]))
				return
			}
			moved := change.Progress.Total + flipped.total // the command that made the change may have lent slots
			change.Progress = api.Progress{Done: moved, Total: moved}
			change.Lossy = change.Lossy || flipped.lossy
			change.LeavesState += flipped.leavesState
			t.cause, t.result.Change = change.cause(), change.ID
		})
	}
}

// Hold marks changes that the eviction governor defers until an operator decides.
type Hold struct {
	Changes []api.ChangeID `json:"changes"`
	Reason  string         `json:"reason"`
}

func (c Hold) apply(t *txn) *api.Problem {
	for _, id := range c.Changes {
		t.editChange(id, func(change *Change) {
			change.Status = api.ChangeHeld
			change.Detail = joinDetail(change.Detail, c.Reason)
			if known := t.state.Node(change.Node); known != nil && known.Status == api.NodeDown {
				node := *known
				node.Held = true
				t.setNode(node.Index, &node)
			}
		})
	}
	t.state.changes.pending = without(t.state.changes.pending, c.Changes)
	return nil
}

func joinDetail(detail, more string) string {
	if detail == "" {
		return more
	}
	return detail + "; " + more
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
