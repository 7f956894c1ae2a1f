package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/tests/tier"
)

// TestRandomHistories applies random commands. Ring versions, states and snapshots must never change afterwards.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(tier.Size(4, 20)) {
		random := rand.New(rand.NewPCG(seed, 1))
		h := newHistory(t)
		digests := map[uint64]ring.Digest{h.state.Number: h.state.Ring().Table().Digest()}
		var kept []*State
		var encodings [][]byte
		for range 120 {
			h.apply(randomCommand(random, h.state))
			digest := h.state.Ring().Table().Digest()
			if earlier, known := digests[h.state.Number]; known && earlier != digest {
				t.Fatalf("seed %d: version %d has two tables", seed, h.state.Number)
			}
			digests[h.state.Number] = digest
			if random.IntN(20) == 0 {
				kept, encodings = append(kept, h.state), append(encodings, encode(t, h.state))
			}
		}
		for number, digest := range digests {
			past, problem := h.state.At(number)
			if problem != nil || past.Table.Digest() != digest {
				t.Fatalf("seed %d: version %d was rebuilt differently: %v", seed, number, problem)
			}
		}
		for i, state := range kept {
			if !bytes.Equal(encode(t, state), encodings[i]) {
				t.Fatalf("seed %d: a state changed after it was returned", seed)
			}
		}
		restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
		if err != nil || !bytes.Equal(encode(t, restored), encode(t, h.state)) {
			t.Fatalf("seed %d: the state restored from a snapshot differs: %v", seed, err)
		}
	}
}

func randomCommand(random *rand.Rand, state *State) Command {
	n := random.IntN(8)
	id := api.NodeID(fmt.Sprintf("n%d", n))
	switch random.IntN(15) {
	case 12:
		return ringstate.Maintenance{Node: id, For: api.Duration(random.IntN(3)) * api.Duration(10*time.Millisecond)}
	case 13, 14:
		return randomPlan(random, state)
	case 0, 1, 2:
		registration := node(string(id), 1+n+random.IntN(2)*10)
		if n%2 == 0 {
			registration.OnDown = api.OnDownReset
		}
		registration.StoreID = api.StoreID(fmt.Sprintf("%032x", random.IntN(2)))
		registration.Boot = uint64(random.IntN(5))
		registration.Replace = random.IntN(2) == 0
		return ringstate.Register{Registration: registration}
	case 3, 4:
		if known := state.Nodes.Get(id); known != nil {
			statuses := []api.NodeStatus{api.NodeUp, api.NodeSuspect, api.NodeDown}
			return ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: known.Session, Status: statuses[random.IntN(3)]}}}
		}
		return ringstate.Rebalance{}
	case 5:
		return ringstate.Drain{Node: id, On: random.IntN(2) == 0}
	case 6:
		weight := random.IntN(12)
		return ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: &weight}}
	case 7:
		return ringstate.Remove{Node: id, Force: random.IntN(3) == 0}
	case 8:
		return ringstate.Settings{NoKey: []api.NoKey{api.NoKeyAny, api.NoKeyReject}[random.IntN(2)], Keys: []string{"query:a", "header:b"}[:1+random.IntN(2)], Force: true}
	case 9:
		return ringstate.Hold{Changes: state.History().PendingIDs()}
	default:
		want := make([]ring.NodeIndex, state.Slots.Count())
		for slot := range want {
			want[slot] = ring.NoNode
			if nodes := state.Nodes.List(); len(nodes) > 0 {
				want[slot] = nodes[random.IntN(len(nodes))].Index
			}
		}
		return ringstate.Want{PlanBase: state.Number - uint64(random.IntN(2)), Want: wanttable.Pack(want), Changes: state.History().PendingIDs()}
	}
}

// randomPlan returns a plan with random edits. It gives the slots to the remaining nodes.
func randomPlan(random *rand.Rand, state *State) Command {
	id := func() api.NodeID { return api.NodeID(fmt.Sprintf("n%d", random.IntN(8))) }
	weight := random.IntN(5)
	edits := ringstate.Edits{Force: random.IntN(2) == 0}
	for range 1 + random.IntN(3) {
		switch random.IntN(5) {
		case 0:
			edits.Add = append(edits.Add, node(string(id()), 100+random.IntN(8)))
		case 1:
			edits.Remove = append(edits.Remove, id())
		case 2:
			edits.Drain = append(edits.Drain, id())
		case 3:
			edits.Undrain = append(edits.Undrain, id())
		case 4:
			edits.Patch = append(edits.Patch, ringstate.Patch{Node: id(), Patch: api.NodePatch{Weight: &weight}})
		}
	}
	after, done, _ := state.WithEdits(edits)
	command := ringstate.ApplyPlan{PlanBase: state.Number, BaseChange: state.History().NewestChange(), Edits: done, Planned: state.History().PendingIDs()}
	if random.IntN(8) == 0 {
		command.Edits = edits // also those that are refused
	}
	command.Want = wanttable.Pack(evenRows(after))
	return command
}
