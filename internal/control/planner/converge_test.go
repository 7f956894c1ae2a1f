package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestManagedClusterConverges applies random changes to nodes. When all nodes are up again, and the primaries have taken all
// steps that ownership.Next returns, every slot must have its wanted replicas, and no change may be pending or running.
func TestManagedClusterConverges(t *testing.T) {
	for seed := range uint64(tier.Size(2, 6)) {
		random := rand.New(rand.NewPCG(seed, 3))
		w := newManaged(t, 1+int(seed)%3, 5, "a", "b", "c")
		for range 40 {
			w.try(w.randomCommand(random))
			if random.IntN(3) == 0 {
				w.now = w.now.Add(policy.Delay)
				w.settle()
				w.unblock()
			}
			w.reconcile(random.IntN(200))
		}
		w.heal()
		w.reconcile(1 << 20)
		if w.state.Number < 1000 {
			t.Errorf("seed %d: only %d versions: hardly any slots moved", seed, w.state.Number)
		}
		for _, slot := range w.state.Ring().SlotsSince(0, true) {
			if len(slot.Want) != w.state.Settings.Replicas || len(slot.ISR) != len(slot.Want) || slot.Primary != slot.Want[0] {
				t.Fatalf("seed %d: %+v", seed, slot)
			}
		}
		changes, _ := w.state.History().Changes(0, maxInt)
		for _, change := range changes {
			if change.Status == api.ChangeRunning || change.Status == api.ChangePending {
				t.Errorf("seed %d: %+v", seed, change.API())
			}
		}
		if err := w.state.Check(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func (w *world) randomCommand(random *rand.Rand) fsm.Command {
	id := api.NodeID(fmt.Sprintf("n%d", 1+random.IntN(5)))
	node := w.state.Nodes.Get(id)
	switch random.IntN(9) {
	case 0, 1:
		return ringstate.Drain{Node: id, On: random.IntN(2) == 0}
	case 2:
		return ringstate.Evict{Node: id}
	case 3, 4:
		return ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: node.Session, Status: api.NodeDown}}}
	case 5:
		return ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: node.Session, Status: api.NodeUp}}}
	case 6:
		return ringstate.MarkOut{Node: id, Session: node.Session}
	case 7:
		return ringstate.Cancel{Change: w.state.History().NewestChange() - api.ChangeID(random.IntN(3))}
	default:
		weight := 1 + random.IntN(3)
		return ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: &weight}}
	}
}

// heal marks every node as up, ends all drains, and applies the plans that are due.
func (w *world) heal() {
	for _, node := range w.state.Nodes.List() {
		id := node.Registration.ID
		w.try(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: node.Session, Status: api.NodeUp}}})
		w.try(ringstate.Drain{Node: id})
	}
	w.try(ringstate.Rebalance{})
	w.now = w.now.Add(policy.Delay)
	for w.settle() >= 0 {
	}
}

// reconcile lets the slots' primaries take steps, up to a limit.
func (w *world) reconcile(steps int) {
	for progress := true; progress && steps > 0; {
		progress = false
		for slot := range w.state.Slots.Count() {
			if steps > 0 && w.step(ring.Slot(slot)) {
				progress = true
				steps--
			}
		}
	}
}

// step takes the next step of a slot's primary. It returns false if there is none, or if the primary is down.
func (w *world) step(slot ring.Slot) bool {
	is := w.state.Ring().SlotConfig(slot)
	if is.Primary == "" || !w.up(is.PrimaryReplica()) {
		return false
	}
	view := ownership.View[api.Replica]{
		Config: ownership.Config[api.Replica]{Epoch: is.Epoch, Primary: is.PrimaryReplica(), ISR: is.ISR},
		Of: func(r api.Replica) ownership.ReplicaStatus {
			up := w.up(r)
			return ownership.ReplicaStatus{Up: up, Silent: !up, CaughtUp: true, Known: true}
		},
	}
	for _, id := range is.Want {
		view.Want = append(view.Want, api.Replica{Node: id, Store: w.state.Nodes.Get(id).Registration.StoreID})
	}
	proposal := api.SlotProposal{Slot: slot, Base: is.Epoch, Primary: is.Primary, ISR: is.ISR}
	by := is.Primary
	switch step := ownership.Next(view); step.Action {
	case ownership.Propose:
		proposal.Kind, proposal.ISR, proposal.Silent = step.Kind.String(), step.ISR, step.Silent
	case ownership.Join:
		proposal.Kind, proposal.ISR = "expand", append(slices.Clone(is.ISR), step.Member)
	case ownership.Handover:
		by = step.Member.Node
		proposal.Kind, proposal.Primary = "transfer", by
	default:
		return false
	}
	result := w.apply(ringstate.ProposeSlots{Node: by, Session: w.state.Nodes.Get(by).Session, Generation: w.state.Generation, Proposals: []api.SlotProposal{proposal}})
	if refusal := result.Verdicts[0].Refusal; refusal != "" {
		w.t.Fatalf("%s of slot %d, %+v, is refused: %s", proposal.Kind, slot, is, refusal)
	}
	return true
}

func (w *world) up(r api.Replica) bool {
	node := w.state.Nodes.Get(r.Node)
	return node != nil && node.Status != api.NodeDown && node.Registration.StoreID == r.Store
}
