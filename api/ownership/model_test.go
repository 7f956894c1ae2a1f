package ownership_test

import (
	"flag"
	"testing"
)

// The model has a control plane that decides one proposal at a time, two or three nodes, and one or two slots. Acknowledgements,
// proposals, seals, registrations and configurations may all arrive late. Nodes crash, and restart with their disk, an older disk
// or a new store; they are also marked as down while they run. The control plane is restored to an earlier state.
//
// After every step the model checks that
//   - every acknowledged write is on every in-sync replica,
//   - no confirmed read is stale,
//   - two primaries cannot both complete requests,
//   - the numbered invariants of package ownership hold.
//
// A second search (model_liveness_test.go) looks for states from which a slot could never be served, or never reach its wanted
// replicas. model_mutants_test.go tests the model itself: it breaks one rule at a time, and says what must be found and in how
// many steps. A search also fails if it reaches fewer states than before, or never takes some kind of step.

var large = flag.Bool("large", false, "search the large bounds, as make model does; minutes")

func oneNode() set    { return set{memberOf(0, 0)} }
func twoNodes() set   { return set{memberOf(0, 0), memberOf(1, 0)} }
func threeNodes() set { return set{memberOf(0, 0), memberOf(1, 0), memberOf(2, 0)} }

// small has the bounds for go test. Searches within them are complete, unless they have a limit.
var small = []bounds{
	{name: "a copy joined by another, disk", nodes: 2, slots: 1, epochs: 3, writes: 1, crashes: 1, isr: oneNode(), statesMin: 130_000},
	{name: "two copies, disk", nodes: 2, slots: 1, epochs: 2, writes: 1, crashes: 1, suspicions: 1, reads: true, isr: twoNodes(), statesMin: 170_000},
	{name: "two copies, memory", nodes: 2, slots: 1, epochs: 2, writes: 1, crashes: 1, suspicions: 1, memory: true, isr: twoNodes(), statesMin: 90_000},
	{name: "two copies, memory, crashing twice", nodes: 2, slots: 1, epochs: 2, crashes: 2, memory: true, isr: twoNodes(), statesMin: 20_000},
	{name: "three nodes", nodes: 3, slots: 1, epochs: 2, writes: 1, isr: twoNodes(), statesMin: 100_000},
	{name: "two copies, nodes that stop or end", nodes: 2, slots: 1, epochs: 3, crashes: 1, suspicions: 1, stops: true, isr: twoNodes(), statesMin: 100_000},
	{name: "two slots on the same nodes", nodes: 2, slots: 2, epochs: 2, crashes: 1, reads: true, isr: twoNodes(), statesMin: 100_000, statesLimit: 100_000},
	{name: "a restore", nodes: 2, slots: 1, epochs: 3, writes: 1, restores: 1, isr: twoNodes(), awaitAllNodes: true, statesMin: 100_000},
	resized, olderDisk, unnoticedDisk, damagedFiles, cutWhileFewer, cutWhileDrained, cutWhileMoved,
}

// big has the bounds for make model. Their searches have a limit because of their memory.
var big = []bounds{
	{name: "a copy joined by another, disk", nodes: 2, slots: 1, epochs: 4, writes: 2, crashes: 1, suspicions: 1, reads: true, isr: oneNode(), statesLimit: bigLimit},
	{name: "two copies, disk", nodes: 2, slots: 1, epochs: 3, writes: 2, crashes: 1, suspicions: 1, reads: true, isr: twoNodes(), statesLimit: bigLimit},
	{name: "two copies, disk, two crashes", nodes: 2, slots: 1, epochs: 4, writes: 1, crashes: 2, isr: twoNodes(), statesLimit: bigLimit},
	{name: "two copies, memory", nodes: 2, slots: 1, epochs: 4, writes: 1, crashes: 2, suspicions: 1, memory: true, isr: twoNodes(), statesLimit: bigLimit},
	{name: "three nodes, two copies", nodes: 3, slots: 1, epochs: 3, writes: 1, suspicions: 1, isr: twoNodes(), statesLimit: bigLimit},
	{name: "three copies", nodes: 3, slots: 1, epochs: 3, writes: 1, crashes: 1, suspicions: 1, isr: threeNodes(), statesLimit: bigLimit},
	{name: "three copies, nodes that stop or end", nodes: 3, slots: 1, epochs: 3, writes: 1, suspicions: 2, stops: true, isr: threeNodes(), statesLimit: bigLimit},
	{name: "two slots on the same nodes", nodes: 2, slots: 2, epochs: 2, writes: 1, crashes: 1, suspicions: 1, reads: true, isr: twoNodes(), statesLimit: bigLimit},
	{name: "two copies, an older disk", nodes: 2, slots: 1, epochs: 6, writes: 2, crashes: 1, suspicions: 1, olderDisk: true, guided: true, isr: twoNodes(), wants: [][]int{{0, 1}}, statesLimit: bigLimit},
	{name: "a power cut", nodes: 3, slots: 1, epochs: 7, suspicions: 2, olderDisk: true, powerCut: true, guided: true, isr: twoNodes(), wants: [][]int{{0, 1}, {1, 2}, {2}}, replans: 1, statesLimit: bigLimit},
	{name: "a restore", nodes: 2, slots: 1, epochs: 4, writes: 1, crashes: 1, suspicions: 1, restores: 1, isr: oneNode(), awaitAllNodes: true, statesLimit: bigLimit},
	{name: "a restore of two copies", nodes: 2, slots: 1, epochs: 4, writes: 1, suspicions: 1, restores: 1, isr: twoNodes(), awaitAllNodes: true, statesLimit: bigLimit},
}

// bigLimit limits the memory of a search to about 6 GB.
const bigLimit = 25_000_000

func TestModel(t *testing.T) {
	var taken [actionCount]int
	var accepted [proposalEnd]int
	for _, within := range small {
		if testing.Short() {
			within.statesLimit, within.statesMin = 5_000, 5_000
		}
		t.Run(within.name, func(t *testing.T) {
			found := searchSound(t, within, nil)
			for action, count := range found.taken {
				taken[action] += count
			}
			for p, count := range found.accepted {
				accepted[p] += count
			}
		})
	}
	if testing.Short() {
		return
	}
	for action, count := range taken {
		if inOtherTests := action == int(misbehaves) || action == int(wantChanges); count == 0 && !inOtherTests {
			t.Errorf("no search had the step %q", stepWords[action])
		}
	}
	for _, p := range []proposal{expand + proposal(memberOf(1, 0)), shrink + 0b10, abort, yield + 1, transfer + 1, transferSole + 1} {
		if accepted[p] == 0 {
			t.Errorf("%s is never accepted", p)
		}
	}
}

func TestModelWithinLargeBounds(t *testing.T) {
	if !*large {
		t.Skip("for make model")
	}
	for _, within := range big {
		t.Run(within.name, func(t *testing.T) { searchSound(t, within, t.Logf) })
	}
}

// searchSound searches a model without a mutant. The test fails if the search finds a violation, or too few states.
func searchSound(t *testing.T, within bounds, progress func(string, ...any)) outcome {
	t.Helper()
	search := search{model: &model{bounds: within}, limit: within.statesLimit, progress: progress}
	found := search.run()
	t.Log(found)
	if found.broken != "" {
		t.Error("the protocol is broken")
	}
	if found.states < within.statesMin {
		t.Errorf("fewer than %d states: the search no longer covers as much as before", within.statesMin)
	}
	return found
}
