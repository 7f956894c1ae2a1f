package caches

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// viewOf returns a ring whose nodes have slots in proportion to the weights. All slots have the epoch of its number.
func viewOf(t *testing.T, number uint64, weights ...int) *ring.View {
	table := ring.NewTable(api.ClusterID(strings.Repeat("c1", 16)), 12, 1)
	table.Version, table.Previous = api.Version{Generation: 1, Number: number}, number-1
	var turns []ring.NodeIndex
	for i, weight := range weights {
		table.Nodes = append(table.Nodes, ring.Node{ID: api.NodeID(fmt.Sprint("n", i+1)), Address: fmt.Sprint("a:", i+1), Status: ring.StatusUp})
		turns = append(turns, slices.Repeat([]ring.NodeIndex{ring.NodeIndex(i)}, weight)...)
	}
	for slot := range table.Epochs {
		table.Epochs[slot], table.Owners[slot] = api.Epoch(number), turns[slot%len(turns)]
	}
	view, err := ring.NewView(api.Settings{SlotBits: 12, Replicas: 1, Hash: api.HashSipHash24, HashKey: strings.Repeat("0f", 16)}, table)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

// TestLoadIsEven sends 2,000 reads a second by a simulated clock, of which one key has 30 %.
func TestLoadIsEven(t *testing.T) {
	f := func(busiestMax float64, weights ...int) {
		t.Helper()
		const reads, keys = 60_000, 5000
		view, random := viewOf(t, 1, weights...), rand.New(rand.NewPCG(1, 2))
		tier, zipf, now := new(Chooser).Tier(view), rand.NewZipf(random, 1.01, 2, keys), clockStart
		served, places, counts := make(map[*Node]int), make(map[uint64]map[*Node]bool), make(map[uint64]int)
		for range reads {
			number := 1 + zipf.Uint64()
			if random.IntN(10) < 3 {
				number = 0
			}
			key := fmt.Append(nil, number)
			now = now.Add(time.Second / 2000)
			node := tier.Choose(view.Slot(key), tier.Copies(view.Hash(key), now), nil, now)
			node.Begin(now)
			node.End()
			if places[number] == nil {
				places[number] = make(map[*Node]bool)
			}
			served[node]++
			counts[number]++
			places[number][node] = true
		}
		for node, count := range served {
			if load := float64(count) / reads * float64(len(view.Table.Epochs)) / float64(node.Slots); load > busiestMax {
				t.Errorf("with the weights %v, %s has %.2f times its share", weights, node.ID, load)
			}
		}
		for number, nodes := range places {
			if isCold := counts[number]*4*spreadFactor*len(weights) < reads; isCold && len(nodes) > 1 {
				t.Errorf("with the weights %v, a key with %d reads is on %d nodes", weights, counts[number], len(nodes))
			}
		}
	}
	f(1.1, 1, 1, 1, 1, 1)
	f(1.2, slices.Repeat([]int{1}, 16)...)
	f(1.3, 1, 1, 4)
}

func TestRareAndFormerKeysAreNotHot(t *testing.T) {
	tier, now := new(Chooser).Tier(viewOf(t, 1, 1, 1, 1)), clockStart
	f := func(reads int, pause time.Duration, isHot bool) {
		t.Helper()
		copies := 0
		for range reads {
			now = now.Add(pause)
			copies = tier.Copies(7, now)
		}
		if copies > 1 != isHot {
			t.Errorf("with a read every %v, the only key has %d copies", pause, copies)
		}
	}
	f(1000, 100*time.Millisecond, false)
	f(1000, time.Millisecond, true)
	f(1, 2*periodLength, false)
}

// TestOthersMakeNoKeyHot: among so many caches, a hot key has a smaller share than the error of the sketch.
func TestOthersMakeNoKeyHot(t *testing.T) {
	tier, random := new(Chooser).Tier(viewOf(t, 1, slices.Repeat([]int{1}, 1000)...)), rand.New(rand.NewPCG(1, 2))
	for range 4 * readsPerCopy * rowLength {
		if copies := tier.Copies(random.Uint64(), clockStart); copies > 1 {
			t.Fatalf("a key with one read has %d copies", copies)
		}
	}
}

func TestOnlyALastingBacklogSwamps(t *testing.T) {
	view := viewOf(t, 1, 1, 1, 1)
	tier, now := new(Chooser).Tier(view), clockStart.Add(time.Second)
	expectPrimary := func(after time.Duration, want bool) {
		t.Helper()
		now = now.Add(after)
		if got := tier.Choose(0, 1, nil, now) == tier.Primary(0); got != want {
			t.Errorf("with %d of %d requests, the primary is chosen: %v", tier.Primary(0).load.waiting.Load(), tier.waiting.Load(), got)
		}
	}
	begin := func(slot api.Slot, requests int) {
		for range requests {
			tier.Primary(slot).Begin(now)
		}
	}
	begin(0, 60)
	expectPrimary(0, true)
	expectPrimary(swampedAfter/2, true)
	expectPrimary(swampedAfter/2, false)
	begin(1, 20)
	begin(2, 20)
	expectPrimary(0, true) // all are busy
}

func TestEpochOfANode(t *testing.T) {
	var chooser Chooser
	f := func(view *ring.View, want api.Epoch) {
		t.Helper()
		if got := chooser.Tier(view).nodes[0].Epoch; got != want {
			t.Errorf("in ring %s, the node has the epoch %d, want %d", view.Table.Version, got, want)
		}
	}
	f(viewOf(t, 3, 1, 1), 3)
	borrowing := viewOf(t, 4, 1, 0)
	borrowing.Table.Epochs[0] = 3
	f(borrowing, 3)
	f(viewOf(t, 5, 0, 1), 3) // it gets purges while it is drained
	f(viewOf(t, 6, 1, 1), 6)
	f(borrowing, 6) // of a request that has an older ring
	own := viewOf(t, 7, 1, 1)
	own.Table.Nodes[0].CacheEpoch = 2
	f(own, 2)
}
