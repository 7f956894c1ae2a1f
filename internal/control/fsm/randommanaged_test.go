package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// managedCommands returns commands that are valid in the cluster that threeNodes returns.
func managedCommands(t testing.TB) []Command {
	h := threeNodes(t, 2)
	session := h.state.Nodes.Get("n1").Session
	return []Command{
		ringstate.ProposeSlots{Node: "n1", Session: session, Generation: 1, Proposals: []api.SlotProposal{
			{Slot: 0, Base: 1, Kind: "expand", Primary: "n1", ISR: h.members("n1 n2 n3")},
			{Slot: 3, Base: 1, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: true},
		}},
		ringstate.Evict{Node: "n1"}, ringstate.Force{Slot: 0, Node: "n3"}, ringstate.Remove{Node: "n2"}, ringstate.Cancel{Change: h.state.History().NewestChange()},
		ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: session, Status: api.NodeDown}}},
		ringstate.Want{PlanBase: h.state.Ring().PlanBase(), Want: wanttable.Pack(h.rows("n3 n2", "n1 n3"))},
		onDisk("n1", 1, 'a', 2),
	}
}

// TestRandomManaged applies random commands and restores random earlier states.
func TestRandomManaged(t *testing.T) {
	for seed := range uint64(12) {
		random := rand.New(rand.NewPCG(seed, 2))
		h := managed(t, 1+int(seed)%3)
		saved := h.state
		for range 150 {
			before, command := h.state, Command(nil)
			switch random.IntN(60) {
			case 0:
				saved = h.state
			case 1:
				if saved.Cluster != "" {
					h.restoreState(saved)
				}
			default:
				command = randomManaged(random, h.state)
				h.apply(command)
			}
			checkSlotChanges(t, before, h.state, command)
		}
		restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
		if err != nil || !bytes.Equal(encode(t, restored), encode(t, h.state)) {
			t.Fatalf("seed %d: the state restored from a snapshot differs: %v", seed, err)
		}
	}
}

// checkSlotChanges checks that every change of a primary or in-sync set has a higher epoch, and that a new primary was in
// sync before. The latter does not apply to Force and Compare, and to slots that were unassigned, assigned or recovered. A primary that is marked
// as down may have added the new one in the same command.
func checkSlotChanges(t *testing.T, before, after *State, command Command) {
	t.Helper()
	proposed, _ := command.(ringstate.ProposeSlots)
	for i := range before.Slots.Count() {
		was, is := before.Slots.At(ring.Slot(i)), after.Slots.At(ring.Slot(i))
		same := was.Primary == is.Primary && slices.Equal(was.ISR, is.ISR)
		if is.Epoch < was.Epoch || is.Epoch == was.Epoch && !same {
			t.Fatalf("slot %d went from %+v to %+v", i, was, is)
		}
		if same || is.Primary == ring.NoNode || is.Kind == 16 || is.Kind == 19 || is.Kind < 10 {
			continue
		}
		isAdded := slices.ContainsFunc(proposed.Proposals, func(p api.SlotProposal) bool {
			return int(p.Slot) == i && p.Kind == "expand" && is.Epoch == was.Epoch+2 && !isUp(before, was.ISR[0]) &&
				slices.Contains(p.ISR, api.Replica{Node: after.Nodes.At(is.Primary).Registration.ID, Store: is.ISR[0].Store})
		})
		if !slices.Contains(was.ISR, is.ISR[0]) && !isAdded {
			t.Fatalf("slot %d went from %+v to %+v, whose primary was not in sync", i, was, is)
		}
		if is.Updated != after.Index {
			t.Fatalf("slot %d changed at index %d, but has %d", i, after.Index, is.Updated)
		}
	}
}

func randomManaged(random *rand.Rand, state *State) Command {
	n := random.IntN(6)
	id := api.NodeID(fmt.Sprintf("n%d", n))
	known := state.Nodes.Get(id)
	var session api.SessionID
	if known != nil {
		session = known.Session
	}
	switch random.IntN(24) {
	case 22, 23:
		return randomLogs(random, state, id, session)
	case 0, 1:
		boot := uint64(random.IntN(4))
		if known != nil {
			boot += known.Registration.Boot
		}
		command := onDisk(string(id), 1+n, "aab"[random.IntN(3)], boot)
		command.Registration.Volatile = n%3 == 0
		command.Registration.Replace = random.IntN(2) == 0
		command.Registration.Reports = random.IntN(4) > 0
		command.Registration.Mark = uint64(random.IntN(4))
		return command
	case 2, 3, 4:
		statuses := []api.NodeStatus{api.NodeUp, api.NodeSuspect, api.NodeDown}
		return ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: session, Status: statuses[random.IntN(3)], Left: random.IntN(2) == 0, Ended: random.IntN(3) == 0}}}
	case 5:
		return ringstate.Drain{Node: id, On: random.IntN(2) == 0}
	case 6:
		return ringstate.Remove{Node: id, Force: random.IntN(3) == 0}
	case 7:
		return ringstate.Evict{Node: id}
	case 8:
		return ringstate.Force{Slot: ring.Slot(random.IntN(300)), Node: id}
	case 9:
		return ringstate.MarkOut{Node: id, Session: session}
	case 10:
		return ringstate.Cancel{Change: state.History().NewestChange() - api.ChangeID(random.IntN(5))}
	case 11:
		return ringstate.Hold{Changes: state.History().PendingIDs()}
	case 12:
		on := []api.OnLastCopy{api.OnLastCopyWait, api.OnLastCopyRecreate}[random.IntN(2)]
		return ringstate.Settings{OnLastCopy: &on}
	case 13:
		return ringstate.Report{Node: id, Session: session, Version: api.Version{Generation: state.Generation - 1}, Configs: randomConfigs(random, state)}
	case 14:
		edits := ringstate.Edits{Force: random.IntN(2) == 0, Remove: []api.NodeID{id}}
		after, done, _ := state.WithEdits(edits)
		return ringstate.ApplyPlan{PlanBase: state.Ring().PlanBase(), BaseChange: state.History().NewestChange(), Edits: done, Planned: state.History().PendingIDs(), Want: wanttable.Pack(randomRows(random, after))}
	case 15, 16:
		return ringstate.Want{PlanBase: state.Ring().PlanBase(), Want: wanttable.Pack(randomRows(random, state)), Changes: state.History().PendingIDs()}
	default:
		command := ringstate.ProposeSlots{Node: id, Session: session, Generation: state.Generation}
		for range 1 + random.IntN(64) {
			command.Proposals = append(command.Proposals, randomProposal(random, state, known))
		}
		return command
	}
}

// randomProposal returns a proposal that is often valid.
func randomProposal(random *rand.Rand, state *State, by *ringstate.Node) api.SlotProposal {
	slot := ring.Slot(random.IntN(state.Slots.Count()))
	now := state.Ring().SlotConfig(slot)
	proposal := api.SlotProposal{Slot: slot, Base: now.Epoch, Primary: now.Primary, ISR: slices.Clone(now.ISR), Silent: random.IntN(2) == 0}
	proposal.Kind = []string{"expand", "shrink", "transfer", "abort", "yield"}[random.IntN(5)]
	switch {
	case proposal.Kind == "expand" && state.Nodes.Count() > 0:
		other := state.Nodes.List()[random.IntN(state.Nodes.Count())].Registration
		proposal.ISR = append(proposal.ISR, api.Replica{Node: other.ID, Store: other.StoreID})
	case proposal.Kind == "shrink" && len(proposal.ISR) > 1:
		proposal.ISR = proposal.ISR[:1]
	case proposal.Kind == "transfer" && by != nil:
		proposal.Primary = by.Registration.ID
		if random.IntN(2) == 0 && len(proposal.ISR) > 1 {
			proposal.ISR = proposal.ISR[1:]
		}
	case proposal.Kind == "yield" && len(proposal.ISR) > 1:
		proposal.Primary = proposal.ISR[1].Node
	}
	return proposal
}

func randomRows(random *rand.Rand, state *State) []ring.NodeIndex {
	var holders []ring.NodeIndex
	for _, node := range state.Nodes.List() {
		if node.Schedulable() || random.IntN(4) == 0 && !node.Draining {
			holders = append(holders, node.Index)
		}
	}
	replicas := state.Settings.Replicas
	rows := slices.Repeat([]ring.NodeIndex{ring.NoNode}, state.Slots.Count()*replicas)
	for slot := range state.Slots.Count() {
		random.Shuffle(len(holders), func(i, j int) { holders[i], holders[j] = holders[j], holders[i] })
		copy(rows[slot*replicas:(slot+1)*replicas], holders)
	}
	return rows
}

func randomConfigs(random *rand.Rand, state *State) (configs []api.SlotConfig) {
	for range random.IntN(40) {
		config := api.SlotConfig{Slot: ring.Slot(random.IntN(state.Slots.Count())), Epoch: api.EpochFloor(state.Generation) - api.Epoch(random.IntN(3))}
		for _, n := range random.Perm(7)[:1+random.IntN(3)] {
			id := fmt.Sprintf("n%d", n)
			config.ISR = append(config.ISR, api.Replica{Node: api.NodeID(id), Store: storeOf(id, 'a')})
		}
		config.Primary = config.ISR[random.IntN(len(config.ISR))].Node
		configs = append(configs, config)
	}
	return configs
}

// randomLogs returns proposals about a node's logs of the first slots.
func randomLogs(random *rand.Rand, state *State, id api.NodeID, session api.SessionID) Command {
	command := ringstate.ProposeSlots{Node: id, Session: session, Generation: state.Generation}
	for slot := range ring.Slot(16) {
		epoch, kind := state.Slots.At(slot).Epoch, []string{"dispute", "diverge", "compare", "compare", "compare"}[random.IntN(5)]
		log := api.LogEnd{Seq: uint64(random.IntN(3)), Epoch: 1, Followed: epoch / ring.Epoch(1+random.IntN(2))}
		command.Proposals = append(command.Proposals, api.SlotProposal{Slot: slot, Base: epoch, Kind: kind, Primary: id, Log: &log})
	}
	return command
}

// isUp reports whether a replica's node is registered with that store, and not down.
func isUp(s *State, replica ringstate.Replica) bool {
	node := s.Nodes.At(replica.Node)
	return node != nil && node.Registration.StoreID == replica.Store && node.Status != api.NodeDown
}
