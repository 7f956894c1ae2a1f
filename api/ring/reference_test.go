package ring_test

import (
	"math/big"
	"slices"

	"github.com/stead-io/stead/api/ring"
)

// world is an input of Assign. Its methods are a slow reference implementation of what the result should be.
type world struct {
	replicas int
	current  []ring.NodeIndex
	nodes    []ring.Candidate
}

func (w *world) slots() int { return len(w.current) / w.replicas }
func (w *world) width() int { return min(w.replicas, len(w.nodes)) }

func (w *world) row(owners []ring.NodeIndex, slot int) []ring.NodeIndex {
	return owners[slot*w.replicas : (slot+1)*w.replicas]
}

// node returns the position of the candidate with an index, -1 if there is none.
func (w *world) node(index ring.NodeIndex) int {
	return slices.IndexFunc(w.nodes, func(c ring.Candidate) bool { return c.Index == index })
}

// zone returns a node's zone. A node without one has its own.
func (w *world) zone(node int) string {
	if w.nodes[node].Zone == "" {
		return "of " + string(w.nodes[node].ID)
	}
	return "zone " + w.nodes[node].Zone
}

// zoneMax returns the maximum number of replicas of one slot in each zone.
func (w *world) zoneMax() map[string]int {
	size := map[string]int{}
	for node := range w.nodes {
		size[w.zone(node)]++
	}
	for level := 1; ; level++ {
		most, room := map[string]int{}, 0
		for zone, n := range size {
			most[zone] = min(n, level)
			room += most[zone]
		}
		if room >= w.width() {
			return most
		}
	}
}

// held returns the number of replicas of each node in owners.
func (w *world) held(owners []ring.NodeIndex) []int {
	held := make([]int, len(w.nodes))
	for slot := range w.slots() {
		for node, candidate := range w.nodes {
			if slices.Contains(w.row(owners, slot), candidate.Index) {
				held[node]++
			}
		}
	}
	return held
}

// bounds returns the share of each node, rounded down and up.
func (w *world) bounds() (low, high []int) {
	var all basins
	most, held, open, closed := w.zoneMax(), w.held(w.current), w.slots(), make([]int, len(w.nodes))
	for slot := range w.slots() {
		if pinned := w.pinned(slot); len(pinned) == w.width() {
			open--
			for _, node := range pinned {
				closed[node]++
			}
		}
	}
	all.limits = map[string]int{}
	stuck := map[string]int{}
	for i, node := range w.nodes {
		least := 0
		if node.Pinned {
			least = held[i]
		}
		stuck[w.zone(i)] += least
		all.limits[w.zone(i)] += closed[i]
		all.add(node.Weight, least, open+closed[i], w.zone(i))
	}
	for zone := range all.limits {
		all.limits[zone] = max(all.limits[zone]+open*most[zone], stuck[zone])
	}
	all.pour(w.slots() * w.width())
	return all.rounded()
}

// rounded returns the content of each basin, rounded down and up.
func (b *basins) rounded() (low, high []int) {
	for _, share := range b.share {
		floor := int(new(big.Int).Quo(share.Num(), share.Denom()).Int64())
		low, high = append(low, floor), append(high, floor)
		if !share.IsInt() {
			high[len(high)-1]++
		}
	}
	return low, high
}

// pinned returns the nodes whose replica of the slot must not move.
func (w *world) pinned(slot int) []int {
	var pinned []int
	for i, node := range w.nodes {
		if node.Pinned && slices.Contains(w.row(w.current, slot), node.Index) {
			pinned = append(pinned, i)
		}
	}
	return pinned
}

// The cost of arcs that must be used is so low that each solution uses them if possible.
const (
	mustFill = -1_000
	mustStay = -1_000_000
)

// fewestMoves returns the least number of moves, as a minimum-cost flow. ok is false if the bounds are impossible, which only
// pinned nodes can cause.
func (w *world) fewestMoves(low, high []int) (moves int, ok bool) {
	var net network
	source, sink := net.vertex(), net.vertex()
	nodes, musts := make([]int, len(w.nodes)), 0
	for i := range w.nodes {
		nodes[i] = net.vertex()
		net.arc(nodes[i], sink, low[i], mustFill)
		net.arc(nodes[i], sink, high[i]-low[i], 0)
		musts += low[i] * mustFill
	}
	most := w.zoneMax()
	for s := range w.slots() {
		slot, pinned := net.vertex(), map[string]int{}
		net.arc(source, slot, w.width(), 0)
		for _, i := range w.pinned(s) {
			pinned[w.zone(i)]++
			musts += mustStay
		}
		zones := map[string]int{}
		for zone := range most {
			zones[zone] = net.vertex()
			net.arc(slot, zones[zone], max(most[zone], pinned[zone]), 0)
		}
		for i, candidate := range w.nodes {
			cost := 1
			switch {
			case slices.Contains(w.pinned(s), i):
				cost = mustStay
			case slices.Contains(w.row(w.current, s), candidate.Index):
				cost = 0
			}
			net.arc(zones[w.zone(i)], nodes[i], 1, cost)
		}
	}
	flow, cost := net.solve(source, sink)
	return cost - musts, flow == w.slots()*w.width() && cost-musts < -mustFill
}

// fewestChanges returns the least number of slots that lose a primary which is still a replica, if each node is the primary of
// low to high slots. ok is false if that is impossible.
func (w *world) fewestChanges(want []ring.NodeIndex, low, high []int) (changes int, ok bool) {
	var net network
	source, sink := net.vertex(), net.vertex()
	nodes := make([]int, len(w.nodes))
	musts := 0
	for i := range w.nodes {
		nodes[i] = net.vertex()
		net.arc(nodes[i], sink, low[i], mustFill)
		net.arc(nodes[i], sink, high[i]-low[i], 0)
		musts += low[i] * mustFill
	}
	for s := range w.slots() {
		slot := net.vertex()
		net.arc(source, slot, 1, 0)
		primary := w.row(w.current, s)[0]
		remains := slices.Contains(w.row(want, s), primary) && primary != ring.NoNode
		for i, candidate := range w.nodes {
			if slices.Contains(w.row(want, s), candidate.Index) {
				cost := 0
				if remains && candidate.Index != primary {
					cost = 1
				}
				net.arc(slot, nodes[i], 1, cost)
			}
		}
	}
	flow, cost := net.solve(source, sink)
	return cost - musts, flow == w.slots() && cost-musts < -mustFill
}

// network is a textbook minimum-cost flow, with Bellman-Ford over residual arcs.
type network struct {
	vertices int
	arcs     []arc // an arc's reverse is its neighbour: index^1
}

type arc struct{ from, to, room, cost int }

func (n *network) vertex() int { n.vertices++; return n.vertices - 1 }

func (n *network) arc(from, to, room, cost int) {
	n.arcs = append(n.arcs, arc{from, to, room, cost}, arc{to, from, 0, -cost})
}

func (n *network) solve(source, sink int) (flow, cost int) {
	const far = 1 << 40
	for {
		distance, via := slices.Repeat([]int{far}, n.vertices), make([]int, n.vertices)
		distance[source] = 0
		for changed := true; changed; {
			changed = false
			for i, a := range n.arcs {
				if a.room > 0 && distance[a.from] < far && distance[a.from]+a.cost < distance[a.to] {
					distance[a.to], via[a.to], changed = distance[a.from]+a.cost, i, true
				}
			}
		}
		if distance[sink] == far {
			return flow, cost
		}
		for v := sink; v != source; v = n.arcs[via[v]].from {
			n.arcs[via[v]].room--
			n.arcs[via[v]^1].room++
		}
		flow++
		cost += distance[sink]
	}
}
