package planner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestNumbersMeetOtherFeatures mixes drains and failures with restores, rollbacks, pins, zones, plans and full disks, in clusters that
// keep crossing three nodes.
func TestNumbersMeetOtherFeatures(t *testing.T) {
	for seed := range uint64(tier.Size(4, 40)) {
		random, w := rand.New(rand.NewPCG(seed, 7)), newAuto(t, 3+int(seed%2))
		for range 50 {
			w.meetAtRandom(random)
			if random.IntN(2) == 0 {
				unfinished := append(w.state.History().Pending(), w.state.History().RunningChanges()...)
				w.planAll()
				w.unblock()
				w.reconcile(random.IntN(600))
				w.expectDrained(unfinished)
			}
			if err := w.state.Check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		for _, id := range w.state.Ring().Awaiting() {
			w.report(string(id))
		}
		w.heal()
		w.reconcile(1 << 20)
		w.expectNumbers(3, 2)
		w.expectNoneDegraded()
		if unfinished := append(w.state.History().Pending(), w.state.History().RunningChanges()...); len(unfinished) > 0 {
			t.Errorf("seed %d: %+v", seed, unfinished[0].API())
		}
	}
}

func (w *world) meetAtRandom(random *rand.Rand) {
	nodes := w.state.Nodes.List()
	node := nodes[random.IntN(len(nodes))]
	id := node.Registration.ID
	applyIfPossible := func(proposal Proposal, problem *api.Problem) {
		if problem == nil && len(proposal.Plan.Blocked) == 0 {
			w.apply(proposal.Command)
		}
	}
	switch choice := random.IntN(14); {
	case node.Awaited && choice < 10:
		w.report(string(id))
	case choice == 0:
		w.restore()
	case choice == 1:
		applyIfPossible(Rollback(w.state, api.ChangeID(1+random.IntN(int(w.state.History().NewestChange()))), nil))
	case choice == 2:
		pin := api.Pin{Key: fmt.Sprint("key", random.IntN(3)), Node: id, Alone: random.IntN(2) == 0}
		applyIfPossible(Propose(w.state, api.PlanRequest{Pin: []api.Pin{pin}}, nil))
	case choice == 3:
		w.try(ringstate.Patch{Node: id, Patch: api.NodePatch{Zone: new(fmt.Sprint("z", random.IntN(3)))}})
	case choice == 4:
		applyIfPossible(Propose(w.state, api.PlanRequest{Drain: []api.NodeID{id}}, nil))
	case choice == 5:
		w.try(ringstate.Drain{Node: id, On: true, DiskFull: true})
	case choice == 6:
		w.try(ringstate.Drain{Node: id, On: true})
	case choice == 7:
		w.down(string(id))
	case choice < 11:
		w.try(ringstate.Drain{Node: id})
	default:
		w.try(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: node.Session, Status: api.NodeUp}}})
	}
}

// TestCancelledRiseSaysThatTheNumberIsFixed: otherwise the next command would raise it again.
func TestCancelledRiseSaysThatTheNumberIsFixed(t *testing.T) {
	w := newAuto(t, 2)
	w.join("n3", "")
	w.planAll()
	proposal, problem := CancelResize(w.state, w.state.History().RunningChanges()[0], nil)
	if problem != nil {
		t.Fatal(problem)
	}
	w.apply(proposal.Command)
	w.expectNumbers(2, 1)
	if !strings.Contains(proposal.Plan.Note, "replicas=auto") {
		t.Errorf("the note is %q", proposal.Plan.Note)
	}
}
