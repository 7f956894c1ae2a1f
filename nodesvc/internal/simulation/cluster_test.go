package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

const (
	clusterID      = api.ClusterID("00112233445566778899aabbccddeeff")
	nodeCount      = 4
	clients        = host("clients")
	sampleInterval = 20 * time.Millisecond
)

// scenario describes a run.
type scenario struct {
	Seed     uint64
	Replicas int // at the start and at the end; in between the number changes
	Memory   bool
	Length   time.Duration // duration of the faults, in simulated time
	// Restores adds a restore of the control plane, which a short run would often lack.
	Restores bool `json:",omitempty"`
	// Elects adds an election, for the same reason.
	Elects bool `json:",omitempty"`
	// Forgetful disks lose everything at a crash. The protocol does not tolerate that, so the run must fail.
	Forgetful bool `json:",omitempty"`
	// TrustsDisks keeps nodes from reporting marks, so a run with an older disk must fail.
	TrustsDisks bool `json:",omitempty"`
	// BrokenAlarms breaks a rule of alarms, so the run must fail.
	BrokenAlarms alarmsRule `json:",omitempty"`
	// Archive is empty if the cluster has none.
	Archive archiveMode `json:",omitempty"`
}

func (s scenario) String() string {
	kind := "disk"
	if s.Memory {
		kind = "memory"
	}
	if s.Archive != "" {
		kind += "+archive-" + string(s.Archive)
	}
	return fmt.Sprintf("R=%d/%s/seed=%d", s.Replicas, kind, s.Seed)
}

// cluster holds everything that takes part in one run.
type cluster struct {
	*testing.T
	scenario     scenario
	network      *network
	controlPlane *controlPlane
	checker      *checker
	nodes        []*node
	history      *operations
	alarms       *alarmHistory
	archive      *archiveSite
	// sparingCopies is held while a disk is restored or damaged, and by the faults that could take the other copies of its writes away.
	sparingCopies sync.Mutex
	// disturbing is held by each of clusterFaults, and until a node that gets a damaged file is down.
	disturbing sync.Mutex
}

func newCluster(t *testing.T, scenario scenario) *cluster {
	record := newTranscript(scenario)
	s := &cluster{T: t, scenario: scenario, checker: newChecker(record), history: newOperations(record)}
	s.archive = &archiveSite{key: archive.NewKey(), acked: make(map[api.Slot]map[string][]ackedWrite)}
	s.alarms = newAlarmHistory(s.checker)
	s.network = newNetwork(rand.New(rand.NewPCG(scenario.Seed, 2)))
	s.network.listen(clients, nil)
	s.controlPlane = newControlPlane(s.network, rand.New(rand.NewPCG(scenario.Seed, 3)))
	s.controlPlane.onCommit, s.controlPlane.onFailure = s.checker.checkEntry, s.checker.violation
	for i := range nodeCount {
		s.nodes = append(s.nodes, newNode(s, api.NodeID(fmt.Sprint("n", i+1)), scenario.Memory))
	}
	return s
}

// foundCluster founds the cluster.
func (c *cluster) foundCluster() {
	c.controlPlane.elect()
	settings := api.Settings{
		Service: "entries", State: api.StateManaged, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: slotBits, Replicas: c.scenario.Replicas, Hash: api.HashSipHash24, HashKey: strings.Repeat("5a", 16),
	}
	c.mustPropose(fsm.Bootstrap{Cluster: clusterID, Level: api.LevelSupported, Settings: settings})
}

// proposeAsOperator has the leader carry out an operator's command.
func (c *cluster) proposeAsOperator(command fsm.Command) error {
	c.controlPlane.mu.Lock()
	leader := c.controlPlane.leader
	c.controlPlane.mu.Unlock()
	if leader == nil {
		return noLeader()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, err := c.controlPlane.propose(ctx, leader, "operator", command)
	return err
}

func (c *cluster) mustPropose(command fsm.Command) {
	if err := c.proposeAsOperator(command); err != nil {
		c.checker.violation("%T was refused: %v", command, err)
	}
}

// observerOf returns the log observer of a replica, or nil if it does not run, or has an older disk and has yet to register.
func (c *cluster) observerOf(member api.Replica) *logObserver {
	for _, n := range c.nodes {
		if p := n.process(); p != nil && p.self == member && !n.hasOlderDisk.Load() {
			return p.log
		}
	}
	return nil
}

// sample checks which process serves each slot.
func (c *cluster) sample() {
	for _, n := range c.nodes {
		p := n.process()
		if p == nil {
			continue
		}
		if err := p.engine.Err(); err != nil && !n.diskBroken.Load() && !(n.isRotten.Load() && slotlog.IsDamaged(err)) {
			c.checker.violation("%s failed: %v", n.id, err)
		}
		for slot := range api.Slot(1) << slotBits {
			if where := p.engine.SlotStatus(slot); where.State == replication.Serving && p.alive() && c.checker.isNew(slot, sampled{p, where.Epoch}) {
				c.checker.checkHasAcked(slot, where.Epoch, p)
				c.checker.checkServing(slot, where.Epoch, server{p.self, p.boot})
			}
		}
	}
}

// until waits for a condition. It returns false after atMost. Unlike package wait, it looks at a fixed interval of simulated time:
// faults are aimed at states that soon pass.
func until(atMost time.Duration, holds func() bool) bool {
	for end := time.Now().Add(atMost); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// fullyReplicated reports whether every slot is served and has all of its replicas. A store in memory may be listed
// although its process has ended, so nodes must be registered with the store that they have now.
func (c *cluster) fullyReplicated() bool {
	state := c.controlPlane.newest()
	for _, n := range c.nodes {
		listed := state.Nodes.Get(n.id)
		if n.process() == nil || listed == nil || listed.Status != api.NodeUp || listed.Registration.StoreID != n.store {
			return false
		}
	}
	for _, config := range state.Ring().SlotsSince(0, true) {
		if config.Primary == "" || state.Slots.At(config.Slot).Undecided() != "" || len(config.ISR) < state.Settings.Replicas {
			return false
		}
	}
	return true
}

// settled reports whether every slot has the wanted primary and all of its replicas.
func (c *cluster) settled() bool {
	state := c.controlPlane.newest()
	for _, config := range state.Ring().SlotsSince(0, true) {
		if config.Primary == "" || state.Slots.At(config.Slot).Undecided() != "" || len(config.ISR) != state.Settings.Replicas || config.Primary != config.Want[0] {
			return false
		}
	}
	return true
}

// run runs the scenario.
func (c *cluster) run() {
	end := c.start()
	load := c.startLoad()
	c.injectFaults()
	c.endFaults()
	load.stop()
	c.checkFinalState()
	end()
}

// start starts the control plane and all nodes, and waits until every slot has its replicas. The caller must call end.
func (c *cluster) start() (end func()) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	random := rand.New(rand.NewPCG(c.scenario.Seed, 1))
	c.foundCluster()
	running.Go(func() { c.controlPlane.run(ctx) })
	for _, n := range c.nodes {
		if err := n.start(random); err != nil {
			c.checker.violation("%s does not start: %v", n.id, err)
		}
	}
	if !until(30*time.Second, c.settled) {
		c.checker.violation("the cluster does not start: %s", c.state())
	}
	if c.scenario.Archive != "" {
		running.Go(func() { c.archive.runArchiver(ctx) })
		if !until(30*time.Second, c.archive.isComplete) {
			c.checker.violation("archive: it does not get all slots")
		}
		time.Sleep(time.Second)
		c.archive.started = time.Now()
	}
	sampling, stopSampling := context.WithCancel(ctx)
	running.Go(func() { every(sampling, sampleInterval, c.sample) })
	return func() {
		stopSampling()
		for _, n := range c.nodes {
			if p := n.process(); p != nil {
				n.markEnded(p)
				p.close()
			}
		}
		stop()
		running.Wait()
		c.network.close()
	}
}

// settleMax is more than twice the longest timeout of replication, which is two minutes for restoring a copy.
const settleMax = 5 * time.Minute

// endFaults ends all faults and waits until all slots are settled.
func (c *cluster) endFaults() {
	c.network.healAll()
	for _, n := range c.nodes {
		n.diskBroken.Store(false)
		n.setDiskFull(false)
		n.skew.Store(0)
	}
	for _, n := range c.nodes {
		_ = until(5*time.Second, func() bool { return c.proposeAsOperator(ringstate.Drain{Node: n.id, On: false}) == nil })
	}
	if !until(settleMax, c.settled) {
		c.checker.violation("slots are not settled long after the last fault: %s", c.state())
	}
}

// checkFinalState compares replicas, and checks the clients' operations and alarms.
func (c *cluster) checkFinalState() {
	c.awaitAlarms(alarmsGrace)
	c.readAll()
	c.checker.checkAllAcked(c.observerOf)
	same := func() bool { return c.replicaDifference() == "" }
	if !until(20*time.Second, same) {
		c.checker.violation("replicas differ: %s", c.replicaDifference())
	}
	if err := c.controlPlane.newest().Check(); err != nil {
		c.checker.violation("the control plane's state at the end: %v", err)
	}
	c.history.check(c.checker)
	if c.scenario.Archive != "" && c.checker.ok() {
		c.checkArchive()
	}
}

// replicaDifference describes a slot whose replicas have different states, or returns "".
func (c *cluster) replicaDifference() string {
	for _, config := range c.controlPlane.newest().Ring().SlotsSince(0, true) {
		var first string
		for _, n := range c.nodes {
			p := n.process()
			if p == nil || !memberOf(config, p.self) {
				continue
			}
			at, digest, err := p.engine.Digest(config.Slot)
			state := fmt.Sprintf("%d %x %v", at, digest[:8], err)
			if first != "" && state != first {
				return fmt.Sprintf("slot %d: %s at %s, %s elsewhere", config.Slot, state, n.id, first)
			}
			first = state
		}
	}
	return ""
}

func memberOf(config api.SlotConfig, self api.Replica) bool {
	return slices.Contains(config.ISR, self)
}

// state describes the nodes, and the first few slots that are not settled.
func (c *cluster) state() string {
	var text strings.Builder
	state := c.controlPlane.newest()
	for _, node := range state.Nodes.List() {
		fmt.Fprintf(&text, "\n%s %s draining %v out %v session %s", node.Registration.ID, node.Status, node.Draining, node.Out, node.Session)
	}
	shown := 0
	for _, config := range state.Ring().SlotsSince(0, true) {
		if config.Primary != "" && len(config.ISR) == state.Settings.Replicas && config.Primary == config.Want[0] || shown == 5 {
			continue
		}
		shown++
		fmt.Fprintf(&text, "\n%+v", config)
		for _, n := range c.nodes {
			if p := n.process(); p != nil {
				for _, held := range p.engine.Slots() {
					if held.Slot == config.Slot {
						fmt.Fprintf(&text, "\n  %s %+v", n.id, held)
					}
				}
			}
		}
	}
	return text.String()
}
