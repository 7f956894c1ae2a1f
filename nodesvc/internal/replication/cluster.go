package replication

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// cluster is what the engine has received from the control plane, except for the slots' configurations. Positions are places in
// the control plane's log, see positionOf.
type cluster struct {
	info              atomic.Pointer[clusterInfo]
	configured        atomic.Bool   // configurations have arrived: a slot without one has no primary
	nodesAhead        atomic.Bool   // info has changed, and the configurations that came with it are not all applied
	learnedUpTo       atomic.Uint64 // position up to which all configurations are known
	registeredAt      atomic.Uint64 // position at which this process registered first, or unregistered
	sessionGeneration atomic.Uint64 // generation of the newest session
	floor             atomic.Uint64 // epochs up to this one are of generations that have ended
}

type clusterInfo struct {
	nodes    map[api.NodeID]api.SlotNode
	returned map[api.NodeID]time.Time // when nodes were up again after they had stopped as intended
	settings api.Settings
}

// unregistered is after any position.
const unregistered = ^uint64(0)

// positionOf orders cursors: by generation, then by index.
func positionOf(cursor api.SlotCursor) uint64 {
	const indexBits = 40
	return cursor.Generation<<indexBits + cursor.Index
}

func (c *cluster) node(id api.NodeID) (node api.SlotNode, ok bool) {
	node, ok = c.info.Load().nodes[id]
	return node, ok
}

// isUp reports whether the control plane lists a replica's node with that store, and not as down.
func (c *cluster) isUp(replica api.Replica) bool {
	node, ok := c.node(replica.Node)
	return ok && node.Status != api.NodeDown && node.Store == replica.Store
}

// hasFailed reports whether the control plane lists a node as down that did not stop as intended.
func (c *cluster) hasFailed(id api.NodeID) bool {
	node, ok := c.node(id)
	return ok && node.Status == api.NodeDown && !node.Left
}

// hasLeft reports whether the control plane lists a node as down that stopped as intended.
func (c *cluster) hasLeft(id api.NodeID) bool {
	node, ok := c.node(id)
	return ok && node.Status == api.NodeDown && node.Left
}

// isCutOff reports whether the control plane refuses to let a node take a slot over, because its callers cannot reach it.
func (c *cluster) isCutOff(id api.NodeID) bool {
	node, _ := c.node(id)
	return node.CutOff
}

// returnedAt returns when a node was up again after it had stopped as intended; zero: it has not stopped.
func (c *cluster) returnedAt(id api.NodeID) time.Time { return c.info.Load().returned[id] }

// anyLeft reports whether there is such a node.
func (c *cluster) anyLeft() bool {
	for id := range c.info.Load().nodes {
		if c.hasLeft(id) {
			return true
		}
	}
	return false
}

// replicaCount is how many replicas a slot should have, minInSync how many must be in sync for writes.
func (c *cluster) replicaCount() int { return c.info.Load().settings.Replicas }
func (c *cluster) minInSync() int    { return c.info.Load().settings.MinInSync }

// isFormerEpoch reports whether an epoch is of a generation that has ended.
func (c *cluster) isFormerEpoch(epoch api.Epoch) bool {
	floor := api.Epoch(c.floor.Load())
	return floor > 0 && epoch <= floor
}

// ApplyConfigs applies configurations from the control plane.
func (e *Engine) ApplyConfigs(feed api.SlotFeed) {
	c, position := &e.cluster, positionOf(feed.Cursor)
	nodes := make(map[api.NodeID]api.SlotNode, len(feed.Nodes))
	for _, node := range feed.Nodes {
		nodes[node.ID] = node
	}
	sameNodes := maps.Equal(nodes, c.info.Load().nodes)
	returned := maps.Clone(c.info.Load().returned)
	for id, node := range nodes {
		if c.hasLeft(id) && node.Status != api.NodeDown {
			if returned == nil {
				returned = make(map[api.NodeID]time.Time)
			}
			returned[id] = time.Now()
		}
	}
	c.nodesAhead.Store(!sameNodes)
	c.info.Store(&clusterInfo{nodes: nodes, returned: returned, settings: feed.Settings})
	if e.options.Network != nil && !sameNodes {
		e.options.Network.Follow(feed.Nodes)
	}
	for _, next := range feed.Slots {
		if int(next.Slot) < e.slots.count() {
			e.slots.get(next.Slot).applyConfig(next, position)
		}
	}
	c.nodesAhead.Store(false)
	if !c.configured.Swap(true) {
		e.slots.lockEach((*slot).notifyStatus)
	}
	registered, before := c.registeredAt.Load(), c.learnedUpTo.Swap(position)
	if !sameNodes || before < registered && position >= registered {
		e.slots.each(e.reconciles.add) // configurations that were not sent again are now known to be current
	}
}

// Registered is called when a session begins, with the cursor at which it does; in a new generation after the node has sent
// its report. This process may be primary by configurations from the first cursor on: earlier ones may have been made for its
// predecessor.
func (e *Engine) Registered(cursor api.SlotCursor) {
	c := &e.cluster
	if c.registeredAt.CompareAndSwap(unregistered, positionOf(cursor)) {
		e.slots.lockEach((*slot).reapplyConfig) // those that registering has made may have arrived before
	}
	if c.sessionGeneration.Swap(cursor.Generation) < cursor.Generation {
		e.slots.each(e.reconciles.add) // state that was kept because it was not reported may be deleted now
	}
}

// EndGeneration ends all generations before the given one, which begins when the control plane's state is restored. It returns
// the configurations that this store adopted last in them, ascending by slot. From then on the engine serves, appends and
// confirms nothing in their epochs, so these configurations remain the last ones.
func (e *Engine) EndGeneration(generation uint64) (adopted []api.SlotConfig) {
	floor := api.EpochFloor(generation)
	for old := e.cluster.floor.Load(); uint64(floor) > old && !e.cluster.floor.CompareAndSwap(old, uint64(floor)); {
		old = e.cluster.floor.Load()
	}
	e.slots.lockEach(func(s *slot) {
		s.endGeneration(floor)
		if last := s.log.meta.Config; last.Epoch <= floor && len(last.ISR) > 0 {
			adopted = append(adopted, api.SlotConfig{Slot: s.number, Epoch: last.Epoch, Primary: last.Primary.Node, ISR: last.ISR})
		}
	})
	return adopted
}
