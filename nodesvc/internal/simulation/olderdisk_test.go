package simulation

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/tier"
)

// snapshotDisk returns a copy of the disk with all that was synced.
func (n *node) snapshotDisk() *vfs.MemFS { return n.disk.CrashClone(vfs.CrashCloneCfg{}) }

// restoreDisk gives a node that is down an older disk.
func (n *node) restoreDisk(snapshot *vfs.MemFS) {
	n.disk, n.last = snapshot, nil
	n.hasOlderDisk.Store(true)
	n.checker.count(func(c *counts) { c.OlderDisks++ })
}

// mark returns the mark of the process's log, or nil.
func (p *process) mark() *slotlog.Mark {
	if p.scenario.TrustsDisks {
		return nil
	}
	return slotlog.MarkOf(p.log.Store)
}

// continueMark does what nodesvc does after a registration.
func (p *process) continueMark(registered api.RegisterResponse) {
	if mark := p.mark(); mark != nil {
		_ = mark.Continue(registered.Mark, func() {}) // an error fails the store
	}
	p.hasOlderDisk.Store(false)
}

// newMarks returns the marks that nodes have reported and the state lacks.
func (m *raftMember) newMarks(state *fsm.State) (marks []ringstate.NodeMark) {
	for _, node := range state.Nodes.List() {
		if mark := m.marks[node.Registration.ID]; mark.Session == node.Session && mark.Mark > node.Mark {
			marks = append(marks, mark)
		}
	}
	return marks
}

// isNoticed reports whether the control plane knows of more than a node had with a mark.
func (c *cluster) isNoticed(at *node, mark uint64) bool {
	listed := c.controlPlane.newest().Nodes.Get(at.id)
	return c.scenario.TrustsDisks || listed != nil && listed.Mark > mark
}

// restoreOne takes a snapshot of a node's disk, and restores it after a crash of that node or of all. The node returns at once, first
// or last. It does so only while every write has another copy, and the control plane is not restored.
func (n *nemesis) restoreOne() {
	if n.scenario.Archive == archiveKept {
		return // the disk may be the only one with records from before a copy
	}
	at := n.one()
	if n.scenario.Memory || n.scenario.Replicas == 1 || at.process() == nil || !n.sparingCopies.TryLock() {
		return
	}
	defer n.sparingCopies.Unlock()
	snapshot := at.snapshotDisk()
	mark := at.process().mark().Value()
	if !n.awaitSpareCopies(func() bool { return n.isNoticed(at, mark) }) {
		return
	}
	victims := []*node{at}
	if n.random.IntN(3) > 0 {
		victims = slices.Clone(n.nodes)
		n.random.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	}
	n.crashAndRestore(victims, at, snapshot)
}

// awaitSpareCopies waits until every write has had two copies for a while, and a further condition holds. It gives up after some seconds.
func (n *nemesis) awaitSpareCopies(holds func() bool) bool {
	since := time.Now()
	return until(10*time.Second, func() bool {
		if state := n.controlPlane.newest(); !n.fullyReplicated() || state.Settings.Replicas == 1 || state.Ring().InRecovery() {
			since = time.Now()
		}
		return time.Since(since) > quiet && holds()
	})
}

// crashAndRestore crashes nodes at once, and starts them in order, one of them with an older disk.
func (n *nemesis) crashAndRestore(victims []*node, older *node, snapshot *vfs.MemFS) {
	for _, at := range victims {
		n.crash(at)
	}
	older.restoreDisk(snapshot)
	n.wait(5 * time.Second)
	for _, at := range victims {
		n.restart(at)
		n.wait(1500 * time.Millisecond)
	}
	_ = until(30*time.Second, func() bool { return !older.hasOlderDisk.Load() && n.fullyReplicated() })
}

// delayBeat holds a node's next heartbeat up, until a beat interval after it returns.
func (n *nemesis) delayBeat(at *node) {
	for _, member := range n.controlPlane.members {
		n.network.setBlocked(host(at.id), member.host, true)
	}
	time.Sleep(2 * api.NodeBeatInterval)
	time.AfterFunc(api.NodeBeatInterval, n.network.healAll)
}

// runWithOlderDisk runs load, during which all nodes crash. The first to return has an older disk.
func runWithOlderDisk(t *testing.T, scenario scenario) *cluster {
	c := newCluster(t, scenario)
	n := &nemesis{cluster: c, random: rand.New(rand.NewPCG(scenario.Seed, 10))}
	end := c.start()
	defer end()
	load := c.startLoad()
	time.Sleep(time.Second)
	snapshot := c.nodes[0].snapshotDisk()
	time.Sleep(2 * time.Second)
	n.delayBeat(c.nodes[0]) // a node that the control plane misses first loses its slots, whatever its disk has
	n.crashAndRestore(c.nodes, c.nodes[0], snapshot)
	time.Sleep(time.Second)
	load.stop()
	if c.checker.ok() {
		c.endFaults()
		c.checkFinalState()
	}
	return c
}

// TestOlderDiskReturnsFirst: no write is lost. If nodes report no marks, the control plane trusts the older disk, and the run fails.
func TestOlderDiskReturnsFirst(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			for _, violation := range runWithOlderDisk(t, scenario{Seed: 200 + seed, Replicas: 2 + int(seed), Length: shortLength}).checker.violations {
				t.Error(violation)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		c := runWithOlderDisk(t, scenario{Seed: 200, Replicas: 2, Length: shortLength, TrustsDisks: true})
		if !slices.ContainsFunc(c.checker.violations, func(found string) bool { return strings.HasPrefix(found, "12: ") }) {
			t.Errorf("found %q", c.checker.violations)
		}
	})
}

// checkHasAcked checks that a process which begins to serve a slot in the newest epoch has the last records that were acknowledged.
func (c *checker) checkHasAcked(slot api.Slot, epoch api.Epoch, by *process) {
	const recordsMax = 16
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, seen := c.serving[slotEpoch{slot, epoch}]; seen || epoch != c.current[slot].Epoch {
		return
	}
	acked := c.acked[slot]
	for _, record := range acked[max(0, len(acked)-recordsMax):] {
		if has, known := by.log.has(slot, record.seq, record.digest); known && !has {
			c.addViolation("12: %v serves slot %d in epoch %d without record %d, which was acknowledged", by.self, slot, epoch, record.seq)
			return
		}
	}
}
