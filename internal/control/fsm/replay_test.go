package fsm

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// TestReplay applies the recorded logs in testdata/replay. After each entry the state must be the one that the
// program which recorded the log had: members of different versions apply the same log and must agree. That includes
// the texts in the history; only a new FSM level may change them.
//
// A line of a recorded log is the digest of the snapshot after the entry, the entry's type number, and its JSON.
func TestReplay(t *testing.T) {
	for name, record := range map[string]func(testing.TB) *script{
		"none": recordNone, "managed": recordManaged, "replicas": recordReplicas, "stops": recordStops, "direct": recordDirect,
		"level12": recordLevel12, "level13": recordLevel13, "level15": recordLevel15, "level16": recordLevel16, "ledger": recordLedger,
		"level17": recordLevel17, "lending": recordLending,
	} {
		path := filepath.Join("testdata", "replay", name+".log")
		log, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && *update {
			log = record(t).log.Bytes()
			err = os.WriteFile(path, log, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		replay(t, path, log)
	}
}

func replay(t *testing.T, path string, log []byte) {
	t.Helper()
	state := New()
	lines := bufio.NewScanner(bytes.NewReader(log))
	lines.Buffer(nil, len(log))
	for number := 1; lines.Scan(); number++ {
		fields := bytes.SplitN(lines.Bytes(), []byte(" "), 3)
		kind, err := strconv.ParseUint(string(fields[1]), 10, 8)
		if err != nil {
			t.Fatalf("%s:%d: %v", path, number, err)
		}
		next, _, err := Apply(state, state.Index+1, append([]byte{byte(kind)}, fields[2]...))
		if err != nil {
			t.Fatalf("%s:%d: %v", path, number, err)
		}
		if digest(t, next) != string(fields[0]) {
			t.Fatalf("%s:%d: command %d leads to another state than when it was recorded:\n%s", path, number, kind, encode(t, next))
		}
		state = next
	}
	if state.Index < 100 {
		t.Errorf("%s has only %d entries", path, state.Index)
	}
}

func digest(t testing.TB, state *State) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(encode(t, state)))
}

// record adds an entry, which led to the present state, to the log of the history.
func (h *script) record(entry []byte) {
	if h.recording {
		fmt.Fprintf(&h.log, "%s %d %s\n", digest(h.t, h.state), entry[0], entry[1:])
	}
}

// restore restores a state as an operator does, by a command.
func (h *script) restore(from *State) {
	h.t.Helper()
	command, err := NewRestore(from, false)
	if err != nil {
		h.t.Fatal(err)
	}
	h.must(command)
}

// recordNone records a cluster of state none.
func recordNone(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(1, 2))
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings()})
	for range 40 {
		h.apply(randomCommand(random, h.state))
	}
	h.must(Level{Level: 2})
	h.recordMembers()
	for _, node := range h.state.Nodes.List() {
		h.must(ringstate.Remove{Node: node.Registration.ID, Force: true})
	}
	h.recordNodes()
	h.recordReports()
	for range 80 {
		h.apply(randomCommand(random, h.state))
	}
	return h
}

// recordMembers records commands that do not depend on the kind of state.
func (h *script) recordMembers() {
	for i := range 3 {
		h.must(Member{ID: api.MemberID(fmt.Sprintf("c%d-0011223344556677", i)), Name: fmt.Sprintf("c%d", i)})
	}
	h.must(RequestMember{Name: "c4", Replaces: "c1-0011223344556677", On: true})
	h.must(ForgetMember{ID: "c1-0011223344556677"})
	h.must(RequestMember{Name: "c4"})
	h.must(WebhookProgress{Webhook: "00112233445566778899aabbccddeeff", Index: 3})
	h.must(WebhookProgress{Webhook: "00112233445566778899aabbccddeeff", Index: 2})
}

func (h *script) recordNodes() {
	reset := node("cache", 1)
	reset.OnDown = api.OnDownReset
	h.must(ringstate.Register{Registration: reset})
	h.must(ringstate.Register{Registration: node("kv", 2)})
	h.spread("cache", "kv")
	keyed := Origin{Actor: "ann", Key: "k1", Request: "drain", BaseChange: h.state.History().NewestChange()}
	h.applyFrom(keyed, ringstate.Drain{Node: "kv", On: true})
	h.applyFrom(keyed, ringstate.Drain{Node: "kv", On: true})
	h.applyFrom(keyed, ringstate.Drain{Node: "kv"})
	h.must(ringstate.Drain{Node: "kv"})
	h.must(h.evenPlan(ringstate.Edits{Add: []api.Registration{node("n3", 3)}, Drain: []api.NodeID{"kv"}}))
	h.must(h.evenPlan(ringstate.Edits{Undrain: []api.NodeID{"kv"}, Remove: []api.NodeID{"n3"}, Force: true}))
	for i, id := range []string{"cache", "kv"} {
		h.must(ringstate.Maintenance{Node: api.NodeID(id), For: api.Duration(1e9)})
		h.status(id, api.NodeSuspect)
		h.status(id, api.NodeDown)
		h.status(id, api.NodeUp)
		h.must(ringstate.Maintenance{Node: api.NodeID(id)})
		h.status(id, api.NodeDown)
		h.must(ringstate.Hold{Changes: h.state.History().PendingIDs(), Reason: "held"})
		again := node(id, 7+i)
		h.must(ringstate.Register{Registration: again})
		h.must(ringstate.Register{Registration: again})
		h.status(id, api.NodeDown)
		again.StoreID = storeOf("n1", 'a')
		h.must(ringstate.Register{Registration: again})
		h.status(id, api.NodeDown)
		again.StoreID, again.Replace = storeOf("n1", 'b'), true
		h.must(ringstate.Register{Registration: again})
	}
}

func (h *script) recordReports() {
	h.must(canReport("n1", 1))
	h.must(canReport("n2", 2))
	h.spread("n1", "n2")
	saved := h.state
	h.must(canReport("n3", 3))
	h.spread("n1", "n1", "n2", "n3")
	last := h.state
	h.restore(saved)
	h.reportRing("n1", 1, last)
	h.reportRing("n2", 2, saved)
	h.must(ringstate.Remove{Node: "n3", Force: true})
	for _, node := range h.state.Nodes.List() {
		if node.Awaited {
			h.must(ringstate.Remove{Node: node.Registration.ID, Force: true})
		}
	}
}

// recordManaged records a managed cluster.
func recordManaged(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(3, 4))
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: api.LevelSupported})
	h.recordMembers()
	lost := threeNodes(t, 2)
	h.restore(lost.state)
	lost.propose("n1", 0, "shrink", "n1") // after the snapshot
	lost.status("n2", api.NodeDown)
	for i := range 3 {
		h.reportConfigs(fmt.Sprintf("n%d", i+1), i+1, 1, lost.state)
	}
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	saved := h.state
	h.recordMoves()
	h.recordFailures()
	last := h.state
	h.restore(saved)
	h.reportConfigs("n1", 1, 9, last)
	h.reportConfigs("n2", 2, 9, saved)
	h.must(ringstate.Force{Slot: 5, Node: "n1"})
	h.must(ringstate.Remove{Node: "n3", Force: true})
	h.recordRandomMoves(random)
	return h
}

// recordRandomMoves records random commands of a managed cluster. It shortens long proposals, so that the log stays small.
func (h *script) recordRandomMoves(random *rand.Rand) {
	for range 120 {
		command := randomManaged(random, h.state)
		if many, is := command.(ringstate.ProposeSlots); is {
			many.Proposals = many.Proposals[:min(4, len(many.Proposals))]
			command = many
		}
		h.apply(command)
	}
}

func (h *script) recordMoves() {
	h.must(ringstate.Drain{Node: "n1", On: true})
	drain := h.state.History().NewestChange()
	h.want(h.rows("n2 n3", "n2 n3", "n3 n2"))
	h.propose("n1", 0, "expand", "n1 n2 n3")
	h.propose("n2", 0, "transfer", "n2 n3")
	h.propose("n2", 0, "transfer", "n2 n3")
	h.propose("n1", 3, "expand", "n1 n2 n3")
	h.must(ringstate.Cancel{Change: drain})
	h.must(ringstate.Evict{Node: "n2"})
	h.must(ringstate.Drain{Node: "n2"})
	h.must(ringstate.Rebalance{})
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	h.must(ringstate.ApplyPlan{PlanBase: h.state.Ring().PlanBase(), BaseChange: h.state.History().NewestChange(), Edits: ringstate.Edits{Remove: []api.NodeID{"n2"}}, Want: wanttable.Pack(h.rows("n1 n3"))})
	again := onDisk("n2", 2, 'a', 2)
	again.Registration.Replace = true
	h.must(again)
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
}

func (h *script) recordFailures() {
	h.status("n1", api.NodeDown)
	h.must(ringstate.MarkOut{Node: "n1", Session: h.state.Nodes.Get("n1").Session})
	h.status("n1", api.NodeUp)
	h.status("n1", api.NodeDown)
	h.must(onDisk("n1", 1, 'a', 2))
	recreate := api.OnLastCopyRecreate
	h.must(ringstate.Settings{OnLastCopy: &recreate})
	for _, id := range []string{"n3", "n1", "n2"} {
		h.status(id, api.NodeDown)
	}
	for i, id := range []string{"n1", "n2", "n3"} {
		other := onDisk(id, i+1, 'b', 1)
		other.Registration.Replace = true
		h.must(other)
	}
	h.must(onDisk("n4", 4, 'a', 1))
	h.want(h.rows("n1 n4"))
	h.must(ringstate.Remove{Node: "n4"})
}
