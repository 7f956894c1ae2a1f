package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// managed returns a managed cluster without nodes, at the newest level.
func managed(t testing.TB, replicas int) *script {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, replicas
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: api.LevelSupported})
	return h
}

// threeNodes returns a managed cluster whose slots are divided among n1, n2 and n3.
func threeNodes(t testing.TB, replicas int) *script {
	h := managed(t, replicas)
	for i := range 3 {
		h.must(onDisk(fmt.Sprintf("n%d", i+1), i+1, 'a', 1))
	}
	h.want(h.rows("n1 n2 n3", "n2 n3 n1", "n3 n1 n2"))
	return h
}

// onDisk returns the registration of a node with a store on disk, which starts for the boot-th time.
func onDisk(id string, port int, store byte, boot uint64) ringstate.Register {
	registration := node(id, port)
	registration.State, registration.StoreID = api.StateManaged, storeOf(id, store)
	registration.Boot, registration.Nonce = boot, fmt.Sprint(id, store, boot)
	registration.Reports = true
	return ringstate.Register{Registration: registration}
}

// inMemory returns the registration of a node whose store is in memory, and so new with each process.
func inMemory(id string, port int, store byte) ringstate.Register {
	registration := onDisk(id, port, store, 0).Registration
	registration.Volatile = true
	return ringstate.Register{Registration: registration}
}

func storeOf(id string, store byte) api.StoreID {
	return api.StoreID(strings.Repeat(string(store), 31) + id[len(id)-1:])
}

// rows returns wanted replicas for all slots. Each row names the nodes of a slot; the rows are repeated.
func (h *script) rows(rows ...string) []ring.NodeIndex {
	h.t.Helper()
	replicas := h.state.Settings.Replicas
	want := slices.Repeat([]ring.NodeIndex{ring.NoNode}, h.state.Slots.Count()*replicas)
	for slot := range h.state.Slots.Count() {
		for i, id := range strings.Fields(rows[slot%len(rows)]) {
			if i < replicas {
				want[slot*replicas+i] = h.state.Nodes.Get(api.NodeID(id)).Index
			}
		}
	}
	return want
}

// want applies a plan, which settles all pending changes.
func (h *script) want(rows []ring.NodeIndex) Result {
	h.t.Helper()
	return h.must(ringstate.Want{PlanBase: h.state.Ring().PlanBase(), Want: wanttable.Pack(rows), Changes: h.state.History().PendingIDs()})
}

// propose lets a node propose the next configuration of a slot, and returns why it is refused, "" if it is accepted. isr
// names nodes, the primary first.
func (h *script) propose(by string, slot ring.Slot, kind, isr string) string {
	h.t.Helper()
	return h.proposeOne(by, api.SlotProposal{Slot: slot, Base: h.state.Slots.At(slot).Epoch, Kind: kind, ISR: h.members(isr), Primary: h.members(isr)[0].Node})
}

func (h *script) proposeOne(by string, proposal api.SlotProposal) string {
	h.t.Helper()
	node := h.state.Nodes.Get(api.NodeID(by))
	result := h.must(ringstate.ProposeSlots{Node: api.NodeID(by), Session: node.Session, Generation: h.state.Generation, Proposals: []api.SlotProposal{proposal}})
	return result.Verdicts[0].Refusal
}

func (h *script) members(ids string) (list []api.Replica) {
	for id := range strings.FieldsSeq(ids) {
		list = append(list, api.Replica{Node: api.NodeID(id), Store: h.state.Nodes.Get(api.NodeID(id)).Registration.StoreID})
	}
	return list
}

// shown describes a slot: its epoch, the in-sync set with the primary first, and the wanted replicas.
func (h *script) describeSlot(slot ring.Slot) string {
	config := h.state.Ring().SlotConfig(slot)
	var isr []string
	for _, replica := range config.ISR {
		isr = append(isr, string(replica.Node))
	}
	text := fmt.Sprintf("%d %v", config.Epoch, isr)
	if config.Recovering {
		text += " recovering"
	}
	return text + fmt.Sprintf(" want %v", config.Want)
}

func (h *script) expect(slot ring.Slot, want string) {
	h.t.Helper()
	if got := h.describeSlot(slot); got != want {
		h.t.Errorf("slot %d is %s, want %s", slot, got, want)
	}
}
