package ringstate

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Want is a result of the planner: the replicas that every slot should have. With state none the slots move in the same
// command; in a managed cluster their primaries move them step by step.
type Want struct {
	PlanBase uint64         `json:"base"`               // View.PlanBase at the time of planning; the command is refused if it has changed
	Want     []byte         `json:"want"`               // R big-endian uint16 node indexes per slot; see wanttable.Pack
	Changes  []api.ChangeID `json:"changes"`            // pending changes that the plan includes
	Homes    *Homes         `json:"homes,omitempty"`    // nil: they stay
	Replicas int            `json:"replicas,omitempty"` // View.ReplicasDue, if that is another number
}

func (c Want) apply(t *Txn) *api.Problem {
	if c.PlanBase != t.before.PlanBase() {
		return outdatedPlan()
	}
	if problem := t.setReplicas(cmp.Or(c.Replicas, t.info.Settings.Replicas)); problem != nil {
		return problem
	}
	rows, problem := t.unpackRows(c.Want)
	if problem != nil {
		return problem
	}
	if problem := t.state.Placement.setHomes(t, c.Homes); problem != nil {
		return problem
	}
	if t.info.HandsOver() {
		if c.Replicas != 0 && len(c.Changes) > 0 {
			t.changes.Edit(c.Changes[len(c.Changes)-1], t.noteResize)
		}
		t.setWants(rows, c.Changes, c.Replicas != 0)
		t.startChanges(c.Changes)
		return nil
	}
	flipped := t.flip(rows, c.Changes, t.state.history.HasKind(c.Changes, "rebalance"))
	t.finishPlanned(c.Changes, rows, flipped)
	return nil
}

// unpackRows reads the wanted replicas of all slots. It refuses replicas on nodes that are not registered or about to be
// removed.
func (t *Txn) unpackRows(packed []byte) ([]ring.NodeIndex, *api.Problem) {
	replicas := t.info.Settings.Replicas
	rows, err := wanttable.Unpack(packed, t.state.Slots.Count()*replicas)
	if err != nil {
		return nil, api.NewProblem(api.CodeInvalid, "%v", err).InField("want")
	}
	for i, index := range rows {
		if index == ring.NoNode {
			continue
		}
		if t.state.Nodes.At(index) == nil || t.nodes.isLeaving(index) {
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
func (t *Txn) flip(rows []ring.NodeIndex, planned []api.ChangeID, isRebalance bool) flipCount {
	t.changes.EndPending(planned)
	if t.info.Lends() {
		t.nodes.updateAway()
	}
	var count flipCount
	l := newLending(t)
	taken := l.taken(rows, isRebalance)
	for number, slot := range t.state.Slots.all() {
		if !slot.Recovering() {
			l.placeAsPlanned(number, rows[number], taken)
		}
	}
	for _, moved := range l.finish() {
		count.total++
		if previous := t.state.Nodes.At(moved.from); previous != nil {
			count.leavesState++
			count.lossy = count.lossy || previous.Status == api.NodeDown || t.nodes.isLeaving(moved.from)
		}
	}
	return count
}

// finishPlanned marks the changes that a plan included as done. The moves are attributed to the last of them.
func (t *Txn) finishPlanned(ids []api.ChangeID, rows []ring.NodeIndex, flipped flipCount) {
	t.nodes.noteSuspects(ids)
	t.slots.replaceWants(rows)
	planned := t.state.Slots.want
	if t.info.Lends() {
		t.slots.replaceWants(t.state.Slots.primaries()) // a slot that is lent is where it should be
	}
	version := t.info.Version()
	if flipped.total > 0 {
		version.Number++
	}
	for i, id := range ids {
		last := i == len(ids)-1
		t.changes.Edit(id, func(change *history.Change) {
			change.Status, change.Finished, change.Last = api.ChangeDone, t.info.Clock, version
			change.WantTable, change.Waiting = planned, nil
			if !last && t.info.Level >= clusterinfo.HistoryLevel {
				change.With = ids[len(ids)-1]
			}
			if !last {
				change.Detail = history.JoinDetail(change.Detail, fmt.Sprintf("planned together with change %d", ids[len(ids)-1]))
				return
			}
			moved := change.Progress.Total + flipped.total // the command that made the change may have lent slots
			change.Progress = api.Progress{Done: moved, Total: moved}
			if t.hasState() {
				change.Lossy = change.Lossy || flipped.lossy
				change.LeavesState += flipped.leavesState
			}
			t.changes.Cause, t.changes.Result = change.Cause(), change.ID
		})
	}
}

// Hold marks changes that the eviction governor defers until an operator decides.
type Hold struct {
	Changes []api.ChangeID `json:"changes"`
	Reason  string         `json:"reason"`
}

func (c Hold) apply(t *Txn) *api.Problem {
	for _, id := range c.Changes {
		t.changes.Edit(id, func(change *history.Change) {
			change.Status = api.ChangeHeld
			change.Detail = history.JoinDetail(change.Detail, c.Reason)
			if known := t.state.Nodes.Get(change.Node); known != nil && known.Status == api.NodeDown {
				node := *known
				node.Held = true
				t.nodes.set(node.Index, &node)
			}
		})
	}
	t.changes.EndPending(c.Changes)
	return nil
}
