package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

const testCluster = "0123456789abcdef0123456789abcdef"

func testSettings() api.Settings {
	return api.Settings{
		Service: "kv", State: api.StateNone, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: 8, Replicas: 1, Hash: api.HashSipHash24, HashKey: testCluster,
	}
}

// script applies commands one after another, and checks the invariants after each.
type script struct {
	t     testing.TB
	state *State
	clock int64
	// log has the entries that were applied while recording; see TestReplay.
	log       bytes.Buffer
	recording bool
}

func newHistory(t testing.TB) *script {
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings()})
	return h
}

func newHistoryAtLevel2(t testing.TB) *script {
	h := newHistory(t)
	h.must(Level{Level: 2})
	return h
}

// newHistoryWithEvents returns a history at the level from which changes are events.
func newHistoryWithEvents(t testing.TB) *script {
	h := newHistory(t)
	h.must(Level{Level: clusterinfo.EventsLevel})
	return h
}

// twoNodes returns a cluster of state none whose slots are divided among n1 and n2.
func twoNodes(t testing.TB) *script {
	h := newHistory(t)
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.must(ringstate.Register{Registration: node("n2", 2)})
	h.spread("n1", "n2")
	return h
}

func (h *script) apply(command Command) Result {
	h.t.Helper()
	return h.applyFrom(By("test"), command)
}

func (h *script) applyFrom(origin Origin, command Command) Result {
	h.t.Helper()
	result := h.applyUnchecked(origin, command)
	if err := h.state.Check(); err != nil {
		h.t.Fatalf("after %T %+v: %v", command, command, err)
	}
	if newest := h.newest(); newest != nil {
		if !isKnownKind(newest.Kind) {
			h.t.Fatalf("changeKinds lacks the kind %q", newest.Kind)
		}
	}
	return result
}

func isKnownKind(kind string) bool {
	return history.CheckFilter(api.ChangeFilter{Kinds: []string{kind}}) == nil
}

// applyUnchecked is applyFrom without checking the invariants, which takes longer than most commands.
func (h *script) applyUnchecked(origin Origin, command Command) Result {
	h.t.Helper()
	h.clock += 10
	entry, err := Encode(Header{Time: h.clock, Origin: origin}, command)
	if err != nil {
		h.t.Fatal(err)
	}
	next, result, err := Apply(h.state, h.state.Index+1, entry)
	if err != nil {
		h.t.Fatal(err)
	}
	h.state = next
	h.record(entry)
	return result
}

// run applies a command that must succeed, without checking the invariants.
func (h *script) run(command Command) {
	h.t.Helper()
	if result := h.applyUnchecked(By("test"), command); result.Problem != nil {
		h.t.Fatalf("%T: %v", command, result.Problem)
	}
}

func (h *script) must(command Command) Result {
	h.t.Helper()
	result := h.apply(command)
	if result.Problem != nil {
		h.t.Fatalf("%T %+v: %v", command, command, result.Problem)
	}
	return result
}

func (h *script) refuse(code api.Code, command Command) {
	h.t.Helper()
	before := h.state
	result := h.apply(command)
	if result.Problem == nil || result.Problem.Code != code {
		h.t.Fatalf("%T %+v: got %v, want %s", command, command, result.Problem, code)
	}
	if h.state.Version() != before.Version() || h.state.History().NewestChange() != before.History().NewestChange() {
		h.t.Fatalf("%T was refused and changed the state", command)
	}
}

// spread applies a plan that gives the slots to the nodes in turn. It settles all pending changes.
func (h *script) spread(ids ...api.NodeID) Result {
	h.t.Helper()
	want := make([]ring.NodeIndex, h.state.Slots.Count())
	for slot := range want {
		want[slot] = ring.NoNode
		if len(ids) > 0 {
			want[slot] = h.state.Nodes.Get(ids[slot%len(ids)]).Index
		}
	}
	return h.must(ringstate.Want{PlanBase: h.state.Number, Want: wanttable.Pack(want), Changes: h.state.History().PendingIDs()})
}

func (h *script) status(id string, status api.NodeStatus) {
	h.t.Helper()
	h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: api.NodeID(id), Session: h.state.Nodes.Get(api.NodeID(id)).Session, Status: status}}})
}

func (h *script) newest() *history.Change {
	change, _ := h.state.History().Change(h.state.History().NewestChange())
	return change
}

func node(id string, port int) api.Registration {
	return api.Registration{ID: api.NodeID(id), Address: fmt.Sprintf("127.0.0.1:%d", port)}
}

func encode(t testing.TB, state *State) []byte {
	t.Helper()
	var buffer bytes.Buffer
	if err := state.Encode(&buffer); err != nil {
		t.Fatal(err)
	}
	return buffer.Bytes()
}

// evenRows returns wanted replicas that give the slots to all schedulable nodes in turn.
func evenRows(state *State) []ring.NodeIndex {
	want, takers := make([]ring.NodeIndex, state.Slots.Count()), []ring.NodeIndex{ring.NoNode}
	for _, node := range state.Nodes.List() {
		if node.Schedulable() {
			takers = append(takers, node.Index)
		}
	}
	if len(takers) > 1 {
		takers = takers[1:]
	}
	for slot := range want {
		want[slot] = takers[slot%len(takers)]
	}
	return want
}

// evenPlan returns a plan with the edits, after which all nodes have equally many slots.
func (h *script) evenPlan(edits ringstate.Edits) ringstate.ApplyPlan {
	h.t.Helper()
	after, done, refused := h.state.WithEdits(edits)
	if len(refused) > 0 {
		h.t.Fatalf("%+v: %v", refused[0], refused[0].Problem)
	}
	return ringstate.ApplyPlan{PlanBase: h.state.Number, BaseChange: h.state.History().NewestChange(), Edits: done, Planned: h.state.History().PendingIDs(), Want: wanttable.Pack(evenRows(after))}
}
