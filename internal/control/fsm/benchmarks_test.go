package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// largeCluster returns a managed cluster of 4,096 slots with three replicas each.
func largeCluster(b *testing.B, nodes int) *script {
	settings := testSettings()
	settings.State, settings.Replicas, settings.SlotBits = api.StateManaged, 3, 12
	h := &script{t: b, state: New()}
	h.run(Bootstrap{Cluster: testCluster, Settings: settings, Level: api.LevelSupported})
	for i := range nodes {
		h.run(ringstate.Register{Registration: numbered(i, 1)})
	}
	rows := make([]ring.NodeIndex, 0, 3*h.state.Slots.Count())
	for slot := range h.state.Slots.Count() {
		for i := range 3 {
			rows = append(rows, ring.NodeIndex((3*slot+i)%nodes))
		}
	}
	h.run(ringstate.Want{PlanBase: h.state.Ring().PlanBase(), Want: wanttable.Pack(rows), Changes: h.state.History().PendingIDs()})
	return h
}

func numbered(i int, boot uint64) api.Registration {
	registration := node(fmt.Sprintf("n%05d", i), 1+i)
	registration.State, registration.StoreID = api.StateManaged, api.StoreID(fmt.Sprintf("%032x", i))
	registration.Boot, registration.Nonce = boot, fmt.Sprint(i, boot)
	return registration
}

func BenchmarkCas64(b *testing.B) {
	h := largeCluster(b, 1000)
	for i := 0; b.Loop(); i++ {
		id := api.NodeID(fmt.Sprintf("n%05d", 3*(i%300)))
		known := h.state.Nodes.Get(id)
		command := ringstate.ProposeSlots{Node: id, Session: known.Session, Generation: 1}
		for j := range api.SlotProposalsMax {
			slot := ring.Slot((i*api.SlotProposalsMax + j) % 4096)
			is := h.state.Ring().SlotConfig(slot)
			command.Proposals = append(command.Proposals, api.SlotProposal{Slot: slot, Base: is.Epoch, Kind: "abort", Primary: is.Primary, ISR: is.ISR})
		}
		command.Node, command.Session = id, known.Session
		h.run(command)
	}
}

func BenchmarkRegisterAmong10000(b *testing.B) {
	h := largeCluster(b, 10_000)
	for i := 0; b.Loop(); i++ {
		h.run(ringstate.Register{Registration: numbered(i%10_000, uint64(2+i/10_000))})
	}
}

func BenchmarkNodeDown(b *testing.B) {
	h := largeCluster(b, 10)
	statuses := []api.NodeStatus{api.NodeDown, api.NodeUp}
	for i := 0; b.Loop(); i++ {
		known := h.state.Nodes.Get("n00003")
		h.run(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n00003", Session: known.Session, Status: statuses[i%2]}}})
	}
}
