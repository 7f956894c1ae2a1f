// Package caches chooses a node for each request in a cluster of caches, where any node can serve any key and the ring only says which
// one is best.
//
// A request goes to its slot's primary, with three exceptions: the primary has failed or hangs, it is swamped, or the key is hot. Then the
// request goes further down the slot's order, which is the one by which the members lend slots, so the same few nodes get a key whichever
// proxy chooses. Each proxy decides by its own requests, and needs no leader. The package sends nothing. Its invariant: it chooses only nodes
// that have slots and are not down.
//
// The nodes of a stateless service count as caches that hold nothing. No node is best for a request, so only their load decides.
package caches

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Chooser has what a proxy knows about the keys and the load of caches. The zero value is ready to use.
//
// A key is hot if it has more than a twentieth of one cache's share of the requests. It gets only so many copies that each has 10 to 20
// of this proxy's requests a second. Only its GET and HEAD requests are spread. A cache is swamped if it has had 16 or more requests in
// progress for 0.2 s, and four times as many as the others. Without a leader, it hangs once it has left all requests and a ping
// without a response for a second.
type Chooser struct {
	hot hotKeys

	mu   sync.Mutex // serializes replacing tier
	tier atomic.Pointer[Tier]
}

// Tier is the caches of one ring.
type Tier struct {
	View *ring.View

	hot     *hotKeys
	nodes   []*Node // by index; nil if the index is free
	serving []*Node // those that have slots, and are neither down nor draining
	orders  []atomic.Pointer[[]*Node]
	turns   func() []*Node // of a stateless service
	waiting *atomic.Int64  // at all nodes

	epochSum api.Epoch // of the epochs that the ring has. It changes with each of them
	isAgreed atomic.Bool
}

// Node is a cache.
type Node struct {
	ring.Node
	Slots int
	// Epoch is the value of api.HeaderCacheEpoch. Below api.CacheEpochLevel, it is the lowest epoch of its slots, or the last one that it had.
	Epoch api.Epoch

	contender ring.Contender
	load      *load
	standIns  func() map[api.Slot]ring.NodeIndex // to which the members would lend its slots
}

// Tier returns the caches of a ring, or of a newer one.
func (c *Chooser) Tier(view *ring.View) *Tier {
	if tier := c.tier.Load(); tier != nil && tier.View == view {
		return tier
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.tier.Load()
	if last != nil && last.View.Table.Cluster == view.Table.Cluster && last.View.Table.Version.Compare(view.Table.Version) >= 0 {
		return last
	}
	next := newTier(view, last, &c.hot)
	c.tier.Store(next)
	return next
}

// newTier continues the counts of the last tier, which may be nil. The ring has no weights, so a node's slots stand for its weight.
func newTier(view *ring.View, last *Tier, hot *hotKeys) *Tier {
	table := view.Table
	t := &Tier{View: view, hot: hot, nodes: make([]*Node, len(table.Nodes)), orders: make([]atomic.Pointer[[]*Node], len(table.Epochs))}
	if last == nil {
		last = &Tier{waiting: new(atomic.Int64)}
	}
	t.waiting, t.turns = last.waiting, sync.OnceValue(t.spreadTurns)
	for i, listed := range table.Nodes {
		if listed.ID == "" {
			continue
		}
		t.nodes[i] = &Node{Node: listed, load: &load{all: t.waiting}}
		if known := last.at(ring.NodeIndex(i)); known != nil && known.ID == listed.ID {
			t.nodes[i].load, t.nodes[i].Epoch = known.load, known.Epoch
		}
	}
	for slot, epoch := range table.Epochs {
		if node := t.Primary(api.Slot(slot)); node != nil {
			if node.Slots == 0 || epoch < node.Epoch {
				node.Epoch = epoch
			}
			node.Slots++
		}
	}
	for i, node := range t.nodes {
		if node != nil && node.CacheEpoch != 0 {
			node.Epoch = node.CacheEpoch
			t.epochSum += node.CacheEpoch
		}
		if node != nil && node.Slots > 0 && node.Status != ring.StatusDown && node.Status != ring.StatusDraining {
			node.contender = ring.NewContender(ring.NodeIndex(i), node.ID, node.Slots)
			node.standIns = sync.OnceValue(func() map[api.Slot]ring.NodeIndex { return t.lend(node) })
			t.serving = append(t.serving, node)
		}
	}
	t.isAgreed.Store(t.epochSum == 0 || t.epochSum == last.epochSum && last.IsAgreed())
	return t
}

// MarkAgreed records that the leader has confirmed that all proxies have the epochs of this ring.
func (t *Tier) MarkAgreed() { t.isAgreed.Store(true) }

// IsAgreed reports whether MarkAgreed was called for these epochs. Below api.CacheEpochLevel, it is true.
func (t *Tier) IsAgreed() bool { return t.isAgreed.Load() }

func (t *Tier) at(index ring.NodeIndex) *Node {
	if int(index) >= len(t.nodes) {
		return nil
	}
	return t.nodes[index]
}

// Primary returns the node that the ring names for a slot, or nil.
func (t *Tier) Primary(slot api.Slot) *Node { return t.at(t.View.Table.Primary(slot)) }

// Nodes returns all nodes of the ring, also those that are down, beginning with a slot's primary.
func (t *Tier) Nodes(slot api.Slot) (nodes []*Node) {
	primary := t.Primary(slot)
	for _, node := range t.nodes {
		if node != nil && node == primary {
			nodes = slices.Insert(nodes, 0, node)
		} else if node != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Serving returns the number of nodes that get requests.
func (t *Tier) Serving() int { return len(t.serving) }

// Copies counts a read of a key, by its hash, and returns over how many nodes the reads of that key are spread.
func (t *Tier) Copies(hash uint64, now time.Time) int { return t.hot.copies(hash, len(t.serving), now) }

// Choose returns the node for a request of a slot, among as many as Copies has returned if that is possible. It returns nil if every node
// has failed.
func (t *Tier) Choose(slot api.Slot, copies int, failed []api.NodeID, now time.Time) *Node {
	mayTry := func(node *Node) bool {
		return node != nil && node.Status != ring.StatusDown && !slices.Contains(failed, node.ID)
	}
	isFree := func(node *Node) bool { return mayTry(node) && !node.load.hangs.Load() && !t.isSwamped(node, now) }
	if primary := t.Primary(slot); copies == 1 && isFree(primary) {
		return primary
	}
	order := t.order(slot)
	if copies = min(copies, len(order)); copies > 1 {
		if node := lessBusy(order[:copies], now); isFree(node) {
			return node
		}
	}
	for _, fits := range [...]func(*Node) bool{isFree, mayTry} {
		if i := slices.IndexFunc(order, fits); i >= 0 {
			return order[i]
		}
	}
	return nil
}

// order returns the primary of a slot, its stand-in, and then the other nodes that serve.
func (t *Tier) order(slot api.Slot) []*Node {
	if known := t.orders[slot].Load(); known != nil {
		return *known
	}
	var order []*Node
	var ranks []ring.Rank
	primary := t.Primary(slot)
	if primary != nil {
		order = append(order, primary)
	}
	if standIn := t.standIn(slot); standIn != nil {
		order = append(order, standIn)
	}
	for _, node := range t.serving {
		if !slices.Contains(order, node) {
			ranks = append(ranks, node.contender.RankIn(slot))
		}
	}
	slices.SortFunc(ranks, ring.Rank.Compare)
	for _, rank := range ranks {
		order = append(order, t.nodes[rank.Index])
	}
	t.orders[slot].Store(&order)
	return order
}

// lessBusy draws two of the nodes, and returns the one with fewer recent requests for its size. So hot keys fill up what the others leave.
func lessBusy(nodes []*Node, now time.Time) *Node {
	i := rand.IntN(len(nodes))
	one, other := nodes[i], nodes[(i+1+rand.IntN(len(nodes)-1))%len(nodes)]
	if other.load.recent(now)*uint64(one.Slots) < one.load.recent(now)*uint64(other.Slots) {
		return other
	}
	return one
}
