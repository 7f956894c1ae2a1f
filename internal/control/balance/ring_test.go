package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

const testSlots = 1024

// evenRing returns a ring whose nodes have equal numbers of slots, without load.
func evenRing(nodes, replicas int, zones ...string) Ring {
	r := Ring{Replicas: replicas, Slots: make([]SlotLoad, testSlots), Fixed: make(map[ring.Slot]bool)}
	var candidates []ring.Candidate
	for i := range nodes {
		node := Node{Index: ring.NodeIndex(i), Weight: 1}
		if len(zones) > 0 {
			node.Zone = zones[i%len(zones)]
		}
		r.Nodes = append(r.Nodes, node)
		candidates = append(candidates, ring.Candidate{Index: node.Index, ID: api.NodeID(fmt.Sprint("n", i)), Weight: 1, Zone: node.Zone})
	}
	r.Rows = ring.Assign(slices.Repeat([]ring.NodeIndex{ring.NoNode}, testSlots*replicas), replicas, candidates).Want
	return r
}

// zipf returns the loads of tenants in random slots, with so many requests a second together.
func zipf(random *rand.Rand, tenants int, exponent, rate float64) []SlotLoad {
	slots, sum := make([]SlotLoad, testSlots), 0.0
	for i := range tenants {
		sum += math.Pow(float64(i+1), -exponent)
	}
	for i := range tenants {
		slot := &slots[random.IntN(testSlots)]
		slot.Rate += rate * math.Pow(float64(i+1), -exponent) / sum
		slot.Load, slot.Bytes = slot.Rate, 1<<20
	}
	return slots
}

// peak returns the highest load of a node, relative to its share or to the busiest slot.
func (r Ring) peak() (peak float64) {
	sums := make([]float64, len(r.Nodes))
	var total, busiest, weights float64
	for i, slot := range r.Slots {
		sums[r.Rows[i*r.Replicas]] += slot.Load
		total, busiest = total+slot.Load, max(busiest, slot.Load)
	}
	for _, node := range r.Nodes {
		weights += float64(node.Weight)
	}
	for i, node := range r.Nodes {
		peak = max(peak, sums[i]/max(busiest, total*float64(node.Weight)/weights))
	}
	return peak
}

// settle does rounds until one changes nothing, and returns their sum.
func (r Ring) settle(t *testing.T) (sum Round, rounds int) {
	t.Helper()
	for round := r.Even(); round.Changes(); round = r.Even() {
		if rounds++; rounds > 20 {
			t.Fatalf("the rounds do not end: %+v", round)
		}
		sum.Switched, sum.Copied = sum.Switched+round.Switched, sum.Copied+round.Copied
	}
	return sum, rounds
}

func TestZipf(t *testing.T) {
	f := func(nodes, replicas, tenants int, exponent float64, zones ...string) {
		t.Helper()
		even := evenRing(nodes, replicas, zones...)
		for seed := range uint64(8) {
			r := even
			r.Rows, r.Slots = slices.Clone(even.Rows), zipf(rand.New(rand.NewPCG(seed, 1)), tenants, exponent, 1000)
			before := r.peak()
			sum, rounds := r.settle(t)
			if after := r.peak(); after > 1.1 || rounds > 3 {
				t.Errorf("%d nodes, %d replicas, seed %d: from %.2f to %.2f in %d rounds, %+v", nodes, replicas, seed, before, after, rounds, sum)
			}
			if replicas >= nodes && sum.Copied > 0 {
				t.Errorf("%d copies, though all nodes have all slots", sum.Copied)
			}
			zoneOf := func(index ring.NodeIndex) string { return r.Nodes[index].Zone }
			for row := range slices.Chunk(r.Rows, replicas) {
				if Zones(row, zoneOf) != replicas || len(slices.Compact(slices.Sorted(slices.Values(row)))) != replicas {
					t.Fatalf("a slot has the nodes %v", row)
				}
			}
		}
	}
	f(3, 3, 1000, 1)
	f(4, 1, 1000, 1)
	f(4, 2, 1000, 1)
	f(10, 2, 10_000, 0.8)
	f(10, 2, 10_000, 1)
	f(9, 3, 10_000, 1, "a", "b", "c")
	f(30, 2, 10_000, 1)
}

// TestSteadyLoad: the counts of a steady load differ by chance from window to window. That moves next to no slots.
func TestSteadyLoad(t *testing.T) {
	for _, rate := range []float64{50, 500, 5000} {
		random, r := rand.New(rand.NewPCG(uint64(rate), 2)), evenRing(10, 2)
		exact, rounds := zipf(random, 10_000, 0.9, rate), 0
		r.Measured = WindowLength
		for window := range 100 {
			r.Slots = make([]SlotLoad, testSlots)
			for i, slot := range exact {
				count := poisson(random, slot.Rate*WindowLength.Seconds())
				r.Slots[i] = SlotLoad{Rate: count / WindowLength.Seconds(), Load: count / WindowLength.Seconds()}
			}
			if r.Even().Changes() && window >= 20 {
				rounds++
			}
		}
		if rounds > 2 {
			t.Errorf("%v requests a second: %d rounds in an hour", rate, rounds)
		}
	}
}

func poisson(random *rand.Rand, mean float64) (count float64) {
	if mean > 50 {
		return math.Round(mean + math.Sqrt(mean)*random.NormFloat64())
	}
	for sum := random.ExpFloat64(); sum < mean; sum += random.ExpFloat64() {
		count++
	}
	return count
}

// primaryOf returns some slots of which a node is the primary.
func (r Ring) primaryOf(node ring.NodeIndex, count int) (slots []ring.Slot) {
	for i := 0; len(slots) < count; i++ {
		if r.Rows[i*r.Replicas] == node {
			slots = append(slots, ring.Slot(i))
		}
	}
	return slots
}

func TestFewTenants(t *testing.T) {
	r := evenRing(4, 2)
	for _, slot := range r.primaryOf(0, 7) {
		r.Slots[slot].Load = 10
	}
	if sum, _ := r.settle(t); r.peak() != 20/17.5 || sum.Switched+sum.Copied != 5 {
		t.Errorf("seven equal tenants on four nodes: peak %.2f after %+v", r.peak(), sum)
	}
}

func TestWeightsAndFixedSlots(t *testing.T) {
	r := evenRing(4, 2)
	r.Nodes[3].Weight, r.Slots = 3, zipf(rand.New(rand.NewPCG(1, 3)), 5000, 0.5, 1000)
	fixed := r.primaryOf(0, 50)
	for _, slot := range fixed {
		r.Fixed[slot] = true
	}
	r.settle(t)
	if r.peak() > 1.05 || slices.ContainsFunc(fixed, func(slot ring.Slot) bool { return r.Rows[slot*2] != 0 }) {
		t.Errorf("peak %.2f, or a fixed slot has moved", r.peak())
	}
}

func TestNodesWithoutRoom(t *testing.T) {
	r := evenRing(3, 1)
	for _, slot := range r.primaryOf(0, 30) {
		r.Slots[slot] = SlotLoad{Load: 10, Bytes: 100}
	}
	r.Nodes[1].TakesNothing, r.Nodes[2].Disk = true, Disk{IsKnown: true, Room: 500}
	if round := r.Even(); round.Copied != 3 || round.CopiedBytes != 300 {
		t.Errorf("%+v, want the three slots for which one node has room", round)
	}
}

func TestFillingDisk(t *testing.T) {
	r := evenRing(3, 2)
	var used [3]uint64
	for i := range r.Slots {
		r.Slots[i].Bytes = 1 + 1000*uint64(max(0, 1-i%16))
		used[r.Rows[2*i]] += r.Slots[i].Bytes
		used[r.Rows[2*i+1]] += r.Slots[i].Bytes
	}
	for i := range r.Nodes {
		r.Nodes[i].Disk = Disk{IsKnown: true, Used: used[i], Room: used[i]}
	}
	if round := r.Even(); round.Changes() {
		t.Fatalf("the disks are half full: %+v", round)
	}
	r.Nodes[1].Disk.Room = used[1] / 10
	round := r.Even()
	if left := float64(used[1]-round.CopiedBytes) / (1.1 * float64(used[1])); !slices.Equal(round.Filling, []ring.NodeIndex{1}) || left > 0.7 || left < 0.65 {
		t.Errorf("%+v leaves the disk %.2f full", round, left)
	}
}

// TestHeavySlots: slots that each have more load than a node's share get a node each. A single one stays where it is.
// After cockroachdb/cockroach#31135 and tikv/pd#5021.
func TestHeavySlots(t *testing.T) {
	f := func(nodes, replicas, count int, others float64) {
		t.Helper()
		r := evenRing(nodes, replicas)
		r.Slots = zipf(rand.New(rand.NewPCG(1, 5)), 5000, 0, others)
		heavy, primaries := r.primaryOf(0, count), make(map[ring.NodeIndex]bool)
		for i, slot := range heavy {
			r.Slots[slot].Load = 2400 - 50*float64(i)
		}
		sum, _ := r.settle(t)
		for _, slot := range heavy {
			primaries[r.Rows[int(slot)*replicas]] = true
		}
		if len(primaries) != count || !primaries[0] || r.peak() > 1.05 {
			t.Errorf("%d nodes, %d replicas: %d heavy slots are on %v, peak %.2f after %+v", nodes, replicas, count, primaries, r.peak(), sum)
		}
	}
	f(2, 1, 2, 0)
	f(4, 3, 2, 0)
	f(10, 1, 2, 1000)
	f(30, 3, 4, 3000)
	f(10, 3, 1, 1000)
	f(10, 1, 1, 5000)
}

// TestRoomIsFreeOnlyLater: a replica takes room until its copy is complete, so a disk gets nothing for it in the same round.
// After cockroachdb/cockroach#21400.
func TestRoomIsFreeOnlyLater(t *testing.T) {
	r := evenRing(2, 1)
	large, busy := r.primaryOf(0, 2), r.primaryOf(1, 20)
	r.Slots[large[0]].Bytes, r.Slots[large[1]].Bytes = 500, 350
	for _, slot := range busy {
		r.Slots[slot] = SlotLoad{Load: 10, Bytes: 30}
	}
	r.Nodes[0].Disk, r.Nodes[1].Disk = Disk{IsKnown: true, Used: 850, Room: 150}, Disk{IsKnown: true, Used: 600, Room: 10_000}
	if round := r.Even(); round.Copied != 1 || r.Rows[large[0]] != 1 {
		t.Errorf("%+v, want only a copy of the largest slot", round)
	}
}

// TestFollowerOfFixedSlot: a pin names only the primary. A follower whose disk is filling gives the replica away.
func TestFollowerOfFixedSlot(t *testing.T) {
	r := evenRing(3, 2)
	r.Slots[0].Bytes, r.Fixed[0] = 900, true
	primary, follower := r.Rows[0], r.Rows[1]
	for _, index := range r.Rows[:2] {
		r.Nodes[index].Disk = Disk{IsKnown: true, Used: 900, Room: 100}
	}
	if round := r.Even(); r.Rows[0] != primary || r.Rows[1] == follower {
		t.Errorf("the slot has the nodes %v after %+v", r.Rows[:2], round)
	}
}
