package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// fault is a kind of fault. Its weight is its relative frequency.
type fault struct {
	name   string
	weight int
	make   func(*nemesis)
}

// These stop nodes, or take away their network or disk. They occur one after another.
var nodeFaults = []fault{
	{"crash", 6, (*nemesis).crashOne},
	{"crash of two", 3, (*nemesis).crashTwo},
	{"leave", 3, (*nemesis).leaveOne},
	{"leave of all", 1, (*nemesis).leaveAll},
	{"cut", 4, (*nemesis).cutPair},
	{"cut in one direction", 4, (*nemesis).cutOneWay},
	{"cut from all other nodes", 2, (*nemesis).cutFromPeers},
	{"cut from the control plane", 3, (*nemesis).cutFromControlPlane},
	{"pause", 4, (*nemesis).pauseNode},
	{"firewall", 3, (*nemesis).wallOff},
	{"disk nearly full", 2, (*nemesis).fillDisk},
	{"disk full", 2, (*nemesis).breakDisk},
	{"restored disk", 3, (*nemesis).restoreOne},
}

// These are among nodeFaults if the scenario allows rot.
var rotFaults = []fault{
	{"rot while a node runs", 2, (*nemesis).rotWhileRunning},
	{"rot while a node is down", 2, (*nemesis).rotWhileDown},
	{"rot at a power cut", 2, (*nemesis).rotAtPowerCut},
}

// These move slots or affect the control plane. They occur one after another, at the same time as the others.
var clusterFaults = []fault{
	{"drain", 6, (*nemesis).drainOne},
	{"evict", 2, (*nemesis).evictOne},
	{"change weight", 4, (*nemesis).changeWeight},
	{"change replicas", 4, (*nemesis).changeReplicas},
	{"reset connections", 4, (*nemesis).resetSome},
	{"election", 2, (*nemesis).dropLeader},
	{"pause of a member", 3, (*nemesis).pauseMember},
	{"hung disk of a member", 1, (*nemesis).hangMemberDisk},
	{"replaced member", 1, (*nemesis).replaceMember},
	{"clock jump", 2, (*nemesis).jumpClock},
	{"clock jump of a node", 2, (*nemesis).jumpNodeClock},
	{"restore", 1, (*nemesis).restore},
}

// This occurs at the same time as all others.
var placingFaults = []fault{{"place slots", 1, (*nemesis).placeSlots}}

// nemesis injects one fault after another. The seed fixes their order, victims and durations. Some last until the
// cluster has recovered.
type nemesis struct {
	*cluster
	random *rand.Rand
	turn   *sync.Mutex // held during each fault
}

// injectFaults injects faults for the duration of the scenario.
func (c *cluster) injectFaults() {
	var making sync.WaitGroup
	ofNodes := nodeFaults
	if c.scenario.allowsRot() && c.scenario.BrokenAlarms == "" { // a run with a broken rule is short, and needs the other faults
		ofNodes = slices.Concat(nodeFaults, rotFaults)
	}
	for i, kinds := range [][]fault{ofNodes, clusterFaults, placingFaults} {
		turn := []*sync.Mutex{new(sync.Mutex), &c.disturbing, new(sync.Mutex)}[i]
		n := &nemesis{cluster: c, random: rand.New(rand.NewPCG(c.scenario.Seed, uint64(10+i))), turn: turn}
		making.Go(func() { n.run(kinds) })
	}
	if c.scenario.Archive != "" {
		making.Go(c.injectBucketFaults)
	}
	if c.scenario.Restores {
		making.Go(func() { c.injectOnce(c.scenario.Length/2, (*nemesis).restore) })
	}
	if c.scenario.Elects {
		making.Go(func() { c.injectOnce(c.scenario.Length/4, (*nemesis).dropLeader) })
	}
	making.Wait()
}

// injectOnce injects a fault after a delay, between two other faults of the cluster. The fault gets no random numbers.
func (c *cluster) injectOnce(delay time.Duration, inject func(*nemesis)) {
	time.Sleep(delay)
	if until(c.scenario.Length, c.disturbing.TryLock) {
		defer c.disturbing.Unlock()
		inject(&nemesis{cluster: c})
	}
}

func (n *nemesis) run(kinds []fault) {
	sum := 0
	for _, kind := range kinds {
		sum += kind.weight
	}
	for end := time.Now().Add(n.scenario.Length); time.Now().Before(end) && n.checker.ok(); n.wait(300 * time.Millisecond) {
		if !until(time.Until(end), n.turn.TryLock) { // Lock would stop the simulated clock
			return
		}
		place := n.random.IntN(sum)
		for _, kind := range kinds {
			if place -= kind.weight; place < 0 {
				n.checker.transcript.add("fault", fmt.Sprintf("%v %s", n.scenario.Length-time.Until(end), kind.name))
				n.checker.count(func(c *counts) { c.Faults++ })
				kind.make(n)
				break
			}
		}
		n.turn.Unlock()
	}
}

// wait sleeps for a random time.
func (n *nemesis) wait(atMost time.Duration) {
	time.Sleep(time.Duration(n.random.Int64N(int64(atMost))))
}

// quiet is how long the cluster must be fully replicated before a copy may be lost: proposals that remove copies may be
// in flight.
const quiet = 2 * time.Second

func (n *nemesis) one() *node { return n.nodes[n.random.IntN(len(n.nodes))] }

func (n *nemesis) two() (a, b *node) {
	chosen := n.random.Perm(len(n.nodes))
	return n.nodes[chosen[0]], n.nodes[chosen[1]]
}

// mustKeepAll reports whether no replica may be stopped now. Stores in memory lose their state, so it waits until all
// slots are in sync elsewhere. State on disk is never lost.
func (n *nemesis) mustKeepAll() bool {
	if !n.scenario.Memory {
		return false
	}
	since := time.Now()
	return n.scenario.Replicas == 1 || !until(30*time.Second, func() bool {
		if !n.fullyReplicated() {
			since = time.Now()
		}
		return time.Since(since) > quiet
	})
}

func (n *nemesis) crashOne() { n.crashOneAfter(n.one()) }

func (n *nemesis) crashOneAfter(at *node) {
	if n.mustKeepAll() {
		return
	}
	n.crash(at)
	n.wait(4 * time.Second)
	n.restart(at)
}

func (n *nemesis) crash(at *node) {
	at.crash(n.random)
	n.checker.count(func(c *counts) { c.Crashes++ })
}

func (n *nemesis) restart(at *node) {
	at.diskBroken.Store(false)
	if err := at.start(n.random); err != nil {
		n.checker.violation("%s does not start again: %v", at.id, err)
	}
}

func (n *nemesis) crashTwo() {
	a, b := n.two()
	if n.scenario.Memory {
		n.crashOneAfter(a)
		return
	}
	n.crash(a)
	n.wait(300 * time.Millisecond)
	n.crash(b)
	n.wait(3 * time.Second)
	n.restart(a)
	n.wait(time.Second)
	n.restart(b)
}

func (n *nemesis) leaveOne() {
	at := n.one()
	if n.mustKeepAll() {
		return
	}
	at.leave()
	n.checker.count(func(c *counts) { c.Restarts++ })
	n.wait(time.Second)
	n.restart(at)
}

// leaveAll stops all nodes at once. They return one after another.
func (n *nemesis) leaveAll() {
	if n.scenario.Memory {
		return // that would lose all state
	}
	n.leaveTogether()
	n.checker.count(func(c *counts) { c.Restarts++ })
	for _, i := range n.random.Perm(len(n.nodes)) {
		n.restart(n.nodes[i])
		n.wait(2 * time.Second)
	}
}

func (c *cluster) leaveTogether() {
	var leaving sync.WaitGroup
	for _, at := range c.nodes {
		leaving.Go(at.leave)
	}
	leaving.Wait()
}

func (n *nemesis) dropLeader() { n.controlPlane.dropLeader() }

func (n *nemesis) resetSome() {
	for range 1 + n.random.IntN(5) {
		a, b := n.two()
		n.network.resetConns(host(a.id), host(b.id))
		n.wait(20 * time.Millisecond)
	}
}

func (n *nemesis) cutPair() {
	a, b := n.two()
	n.ways(true, [2]host{host(a.id), host(b.id)}, [2]host{host(b.id), host(a.id)})
	n.wait(4 * time.Second)
	n.ways(false, [2]host{host(a.id), host(b.id)}, [2]host{host(b.id), host(a.id)})
}

func (n *nemesis) ways(blocked bool, ways ...[2]host) {
	for _, way := range ways {
		n.network.setBlocked(way[0], way[1], blocked)
	}
}

func (n *nemesis) cutOneWay() {
	a, b := n.two()
	way := [2]host{host(a.id), host(b.id)}
	n.ways(true, way)
	n.wait(4 * time.Second)
	n.ways(false, way)
}

// cutFromControlPlane cuts a node off from some or all members, in one direction or both.
func (n *nemesis) cutFromControlPlane() {
	at, members, back := n.one(), 1+n.random.IntN(memberCount), n.random.IntN(2) == 0
	var ways [][2]host
	for _, member := range n.controlPlane.members[:members] {
		ways = append(ways, [2]host{host(at.id), member.host})
		if back {
			ways = append(ways, [2]host{member.host, host(at.id)})
		}
	}
	n.ways(true, ways...)
	n.wait(6 * time.Second)
	n.ways(false, ways...)
}

func (n *nemesis) pauseNode() {
	at := n.one()
	n.network.setPaused(host(at.id), true)
	n.wait(5 * time.Second)
	n.network.setPaused(host(at.id), false)
}

// wallOff makes a firewall refuse the control plane's connections to a node, which continues to send beats. With a slow clock, these
// come so late that the node counts as down.
func (n *nemesis) wallOff() {
	if n.scenario.Memory && !until(30*time.Second, n.fullyReplicated) {
		return // a store that has just crashed may still count as in sync, and would be the only one left
	}
	at := n.one()
	n.network.setWalled(host(at.id), true)
	n.wait(4 * time.Second)
	n.network.setWalled(host(at.id), false)
}

// pauseMember pauses a member of the control plane, the leader or a follower.
func (n *nemesis) pauseMember() {
	at := n.controlPlane.members[n.random.IntN(memberCount)].host
	n.network.setPaused(at, true)
	n.wait(4 * time.Second)
	n.network.setPaused(at, false)
}

// hangMemberDisk makes the disk of a member hang, mostly that of the leader.
func (n *nemesis) hangMemberDisk() {
	c := n.controlPlane
	at, hitsLeader := c.members[n.random.IntN(memberCount)], n.random.IntN(2) == 0
	c.mu.Lock()
	if hitsLeader && c.leader != nil {
		at = c.leader
	}
	at.diskHangs = true
	c.mu.Unlock()
	n.wait(2 * resignAfter)
	c.mu.Lock()
	defer c.mu.Unlock()
	at.diskHangs = false
}

// replaceMember takes a member away. One with an empty log appears at its address.
func (n *nemesis) replaceMember() {
	c := n.controlPlane
	at := c.members[n.random.IntN(memberCount)]
	n.network.setPaused(at.host, true)
	defer n.network.setPaused(at.host, false)
	time.Sleep(2 * electionTimeout) // another member leads by then
	n.wait(2 * time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	at.applied = 0
}

// jumpClock changes a member's wall clock by up to an hour.
func (n *nemesis) jumpClock() {
	by := time.Duration(n.random.Int64N(int64(2*time.Hour))) - time.Hour
	at := n.controlPlane.members[n.random.IntN(memberCount)]
	n.controlPlane.mu.Lock()
	defer n.controlPlane.mu.Unlock()
	at.skew += by
}

// jumpNodeClock changes a node's wall clock by up to some seconds: alarms are late or early by as much.
func (n *nemesis) jumpNodeClock() {
	n.one().skew.Store(n.random.Int64N(int64(8*time.Second)) - int64(4*time.Second))
}

func (n *nemesis) drainOne() {
	at := n.one()
	n.emptyForAWhile(at, ringstate.Drain{Node: at.id, On: true})
}

// evictOne removes a node from all in-sync sets at once. With stores in memory, or while a disk is restored, it drains the
// node instead: the remaining replica could have crashed just before.
func (n *nemesis) evictOne() {
	at := n.one()
	if n.scenario.Memory || !n.sparingCopies.TryLock() {
		n.emptyForAWhile(at, ringstate.Drain{Node: at.id, On: true})
		return
	}
	defer n.sparingCopies.Unlock()
	n.emptyForAWhile(at, ringstate.Evict{Node: at.id})
}

// emptyForAWhile drains or evicts a node, and undrains it later.
func (n *nemesis) emptyForAWhile(at *node, command fsm.Command) {
	if n.proposeAsOperator(command) != nil {
		return
	}
	n.wait(3 * time.Second)
	_ = until(10*time.Second, func() bool { return n.proposeAsOperator(ringstate.Drain{Node: at.id, On: false}) == nil })
}

func (n *nemesis) changeWeight() {
	weight := 1 + n.random.IntN(4)
	_ = n.proposeAsOperator(ringstate.Patch{Node: n.one().id, Patch: api.NodePatch{Weight: &weight}})
	n.wait(time.Second)
}

func (n *nemesis) fillDisk() {
	if n.scenario.Archive == archiveKept {
		return // the hold would give way
	}
	at := n.one()
	at.setDiskFull(true)
	n.wait(3 * time.Second)
	at.setDiskFull(false)
}

// breakDisk makes a disk refuse writes. The store fails, and with it the process.
func (n *nemesis) breakDisk() {
	at := n.one()
	p := at.process()
	if n.scenario.Memory || p == nil {
		return
	}
	at.diskBroken.Store(true)
	if until(3*time.Second, func() bool { return p.engine.Err() != nil }) {
		n.checker.count(func(c *counts) { c.DiskFailures++ })
	}
	n.crash(at)
	n.wait(3 * time.Second)
	n.restart(at)
}

// restore restores the control plane's present state, so that every node has to register and report again. An older
// state could lack in-sync sets, and lose what these had acknowledged; then there would be nothing to check.
func (n *nemesis) restore() {
	if n.scenario.Memory {
		return // the cluster would wait for the report of a store in memory that has ended
	}
	if !until(time.Minute, n.sparingCopies.TryLock) { // Lock would stop the simulated clock
		return
	}
	defer n.sparingCopies.Unlock()
	if n.controlPlane.restore() {
		n.checker.count(func(c *counts) { c.Restores++ })
		_ = until(30*time.Second, func() bool { return !n.controlPlane.newest().Ring().InRecovery() })
	}
}
