package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// resize changes the number of replicas, with a plan for all slots.
func (h *script) resize(replicas int, cancels api.ChangeID, rows ...string) Result {
	h.t.Helper()
	after, done, refused := h.state.WithEdits(ringstate.Edits{Replicas: replicas})
	if len(refused) > 0 {
		h.t.Fatal(refused[0].Problem)
	}
	planned := &script{t: h.t, state: after}
	return h.must(ringstate.ApplyPlan{PlanBase: h.state.Ring().PlanBase(), BaseChange: h.state.History().NewestChange(), Edits: done, Cancels: cancels, Want: wanttable.Pack(planned.rows(rows...))})
}

func (h *script) expectChange(id api.ChangeID, want string) {
	h.t.Helper()
	change, problem := h.state.History().Change(id)
	if problem != nil {
		h.t.Fatal(problem)
	}
	if got := fmt.Sprintf("%s: %s %d/%d", change.Cause(), change.Status, change.Progress.Done, change.Progress.Total); got != want {
		h.t.Errorf("change %d is %s, want %s", id, got, want)
	}
}

// TestReplicasChange adds a replica to one slot, cancels the change, and removes the replica again.
func TestReplicasChange(t *testing.T) {
	h := threeNodes(t, 2)
	before, number := h.state.Ring().Table().Digest(), h.state.Number
	added := h.resize(3, 0, "n1 n2 n3", "n2 n3 n1", "n3 n1 n2")
	h.expect(0, "1 [n1 n2] want [n1 n2 n3]")
	h.expectChange(added.Change, "replicas=3: running 0/256")
	if refusal := h.propose("n1", 0, "expand", "n1 n2 n3"); refusal != "" {
		t.Fatal(refusal)
	}
	h.expectChange(added.Change, "replicas=3: running 1/256")
	if needed := h.state.Ring().CopiesNeeded(); needed != 2 {
		t.Errorf("slots are degraded with fewer than %d copies, although most have two", needed)
	}

	three := 3
	if problem := h.apply(ringstate.Settings{MinInSync: &three}).Problem; problem == nil || !strings.Contains(problem.Detail, "would refuse writes") {
		t.Errorf("min_in_sync=3 while slots have two replicas: %v", problem)
	}
	if problem := h.apply(ringstate.Cancel{Change: added.Change}).Problem; problem == nil || problem.Next != "stead cluster set replicas=2" {
		t.Errorf("cancelled without a plan: %v", problem)
	}
	removed := h.resize(2, added.Change, "n1 n2", "n2 n3", "n3 n1")
	h.expectChange(added.Change, "replicas=3: cancelled 1/256")
	h.expectChange(removed.Change, fmt.Sprintf("cancel change %d, replicas=2: running 255/256", added.Change))
	if refusal := h.propose("n1", 0, "shrink", "n1 n3"); refusal != "still_needed" {
		t.Errorf("removed a wanted replica: %q", refusal)
	}
	if refusal := h.propose("n1", 0, "shrink", "n1 n2"); refusal != "" {
		t.Fatal(refusal)
	}
	h.expectChange(removed.Change, fmt.Sprintf("cancel change %d, replicas=2: done 256/256", added.Change))

	restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !bytes.Equal(encode(t, restored), encode(t, h.state)) {
		t.Fatalf("the state restored from a snapshot differs: %v", err)
	}
	for _, state := range []*State{h.state, restored} {
		past, problem := state.At(number)
		if problem != nil || past.Table.Digest() != before || past.Settings.Replicas != 2 {
			t.Errorf("version %d, before the changes, was rebuilt differently: %v", number, problem)
		}
		past, problem = state.At(removed.Version.Number - 1)
		if problem != nil || past.Settings.Replicas != 3 || past.Table.Replicas != 3 || past.Table.Validate() != nil {
			t.Errorf("the version with three replicas has %+v: %v", past.Settings, problem)
		}
	}
	if change, _ := restored.History().Change(added.Change); len(change.Want()[0]) != 3 {
		t.Errorf("the change wanted %v", change.Want()[0])
	}
}

// TestReplicasChangeTwice: the second change takes over the slots that the first one has not changed yet. Those that had their new
// replicas count as done.
func TestReplicasChangeTwice(t *testing.T) {
	h := threeNodes(t, 2)
	first := h.resize(3, 0, "n1 n2 n3", "n2 n3 n1", "n3 n1 n2")
	h.propose("n1", 0, "expand", "n1 n2 n3")
	second := h.resize(2, 0, "n1 n2", "n2 n3", "n3 n1")
	h.expectChange(first.Change, "replicas=3: superseded 1/256")
	h.expectChange(second.Change, "replicas=2: running 255/256")
	if change, _ := h.state.History().Change(first.Change); !strings.Contains(change.Detail, "later changes move 255 of its slots") {
		t.Errorf("history says %q", change.Detail)
	}
	h.resize(1, 0, "n1", "n2", "n3")
	h.expectChange(second.Change, "replicas=2: superseded 255/256")
}

// TestReplicasRefused: settings that contradict the number of replicas are named.
func TestReplicasRefused(t *testing.T) {
	f := func(h *script, replicas int, want string) {
		t.Helper()
		if _, done, refused := h.state.WithEdits(ringstate.Edits{Replicas: replicas}); len(refused) != 1 || !done.Empty() || !strings.Contains(refused[0].Problem.Error(), want) {
			t.Errorf("%d replicas: %v, want %q", replicas, refused, want)
		}
	}
	h := threeNodes(t, 2)
	two := 2
	h.must(ringstate.Settings{MinInSync: &two})
	f(h, 1, "writes need 2 replicas in sync")
	f(h, 4, "4 is not between 1 and 3")
	f(h, -1, "-1 is not between 1 and 3")
	f(newHistory(t), 2, "state none has one replica")
}

// TestRandomReplicas changes the number of replicas among other random commands, and restores random earlier states. Ring
// versions never change afterwards.
func TestRandomReplicas(t *testing.T) {
	for seed := range uint64(10) {
		random := rand.New(rand.NewPCG(seed, 3))
		h := threeNodes(t, 2)
		digests := map[uint64]ring.Digest{}
		saved := h.state
		for range 150 {
			switch random.IntN(40) {
			case 0:
				saved = h.state
			case 1:
				h.restoreState(saved)
				clear(digests)
			default:
				h.apply(randomResize(random, h.state))
			}
			digests[h.state.Number] = h.state.Ring().Table().Digest()
		}
		for number, digest := range digests {
			if past, problem := h.state.At(number); problem == nil && past.Table.Digest() != digest {
				t.Fatalf("seed %d: version %d was rebuilt differently", seed, number)
			}
		}
		restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
		if err != nil || !bytes.Equal(encode(t, restored), encode(t, h.state)) {
			t.Fatalf("seed %d: the state restored from a snapshot differs: %v", seed, err)
		}
	}
}

// randomResize returns a random command for a managed cluster. One of eight changes the number of replicas.
func randomResize(random *rand.Rand, state *State) Command {
	if random.IntN(8) > 0 {
		return randomManaged(random, state)
	}
	after, done, _ := state.WithEdits(ringstate.Edits{Replicas: 1 + random.IntN(3)})
	return ringstate.ApplyPlan{
		PlanBase: state.Ring().PlanBase(), BaseChange: state.History().NewestChange(), Edits: done, Planned: state.History().PendingIDs(), Want: wanttable.Pack(randomRows(random, after)),
		Cancels: []api.ChangeID{0, state.History().NewestChange()}[random.IntN(2)],
	}
}

// recordReplicas records a managed cluster whose number of replicas changes.
func recordReplicas(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(5, 6))
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: 6}) // the first at which the number can change
	for i := range 3 {
		h.must(onDisk(fmt.Sprintf("n%d", i+1), i+1, 'a', 1))
	}
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	added := h.resize(3, 0, "n1 n2 n3", "n2 n3 n1", "n3 n1 n2")
	h.propose("n1", 0, "expand", "n1 n2 n3")
	h.resize(2, added.Change, "n1 n2", "n2 n3", "n3 n1")
	h.resize(1, 0, "n1", "n2", "n3")
	for range 120 {
		command := randomResize(random, h.state)
		if many, is := command.(ringstate.ProposeSlots); is {
			many.Proposals = many.Proposals[:min(4, len(many.Proposals))]
			command = many
		}
		h.apply(command)
	}
	return h
}
