package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
	"github.com/stead-io/stead/tests/tier"
)

// startsMax is how many processes a node may need for one damaged file: one that finds it, and one that repairs it.
const startsMax = 2

// TestRot damages a file of one node after another at each moment, under load.
func TestRot(t *testing.T) {
	tier.Long(t)
	scenario := scenario{Seed: 500, Replicas: 2, Length: shortLength}
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, scenario)
		n := &nemesis{cluster: c, random: rand.New(rand.NewPCG(scenario.Seed, 10))}
		defer c.start()()
		load := c.startLoad()
		var sum counts
		for round := 0; round < 10 && (sum.Rots < 6 || sum.Repairs == 0); round++ { // much damage is harmless, such as that of old files
			n.rotWhileRunning()
			n.rotWhileDown()
			n.rotAtPowerCut()
			c.checker.count(func(c *counts) { sum = *c })
		}
		c.endFaults()
		load.stop()
		c.checkFinalState()
		for _, violation := range c.checker.violations {
			t.Error(violation)
		}
		if sum.Rots < 6 || sum.Repairs == 0 {
			t.Errorf("too little happened: %+v", sum)
		}
	})
}

// rotWhileRunning lets a node go on with a damaged file, until it fails or crashes.
func (n *nemesis) rotWhileRunning() {
	n.stopRotten(func(at *node) {
		p := at.process()
		n.rot(at)
		if !until(time.Duration(n.random.Int64N(int64(2*time.Second))), func() bool { return p.engine.Err() != nil }) && n.random.IntN(2) == 0 {
			_ = p.verifyFiles()
		}
		n.crash(at)
	})
}

// rotWhileDown damages a file of a node that has crashed or shut down.
func (n *nemesis) rotWhileDown() {
	n.stopRotten(func(at *node) {
		if n.random.IntN(2) == 0 {
			n.crash(at)
		} else {
			at.leave()
		}
		n.rot(at)
	})
}

// stopRotten has a fault damage and stop a node, and starts it again. Until it is down, no other fault leaves it alone with new writes.
func (n *nemesis) stopRotten(stop func(*node)) {
	if !until(10*time.Second, n.disturbing.TryLock) {
		return
	}
	unlock := sync.OnceFunc(n.disturbing.Unlock)
	defer unlock()
	n.withSpareCopies(func(at *node) {
		stop(at)
		unlock()
		n.wait(3 * time.Second)
		n.startRotten(at)
	})
}

// rotAtPowerCut crashes all nodes, and damages a file of one. They return in any order.
func (n *nemesis) rotAtPowerCut() {
	n.withSpareCopies(func(rotten *node) {
		for _, at := range n.nodes {
			n.crash(at)
		}
		n.rot(rotten)
		n.wait(5 * time.Second)
		for _, i := range n.random.Perm(len(n.nodes)) {
			if at := n.nodes[i]; at == rotten {
				n.startRotten(at)
			} else {
				n.restart(at)
			}
			n.wait(1500 * time.Millisecond)
		}
	})
}

// allowsRot reports whether a disk may lose files. With archiveKept it may be the only one with records from before a copy.
func (s scenario) allowsRot() bool { return !s.Memory && s.Replicas > 1 && s.Archive != archiveKept }

// withSpareCopies lets a fault damage a node once every write has another copy. Then it waits until the node has all of its slots again.
func (n *nemesis) withSpareCopies(damage func(*node)) {
	at := n.one()
	if !n.sparingCopies.TryLock() {
		return
	}
	defer n.sparingCopies.Unlock()
	if !n.awaitSpareCopies(func() bool { return true }) {
		return
	}
	damage(at)
	p := at.process()
	if p == nil {
		return
	}
	if !until(settleMax, func() bool {
		return !n.checker.ok() || len(p.engine.DamagedSlots()) == 0 && !at.hasOlderDisk.Load() && n.fullyReplicated()
	}) {
		n.checker.violation("%s does not get its slots back, damaged are %v: %s", at.id, p.engine.DamagedSlots(), n.state())
	}
	for _, part := range p.repairers() {
		if kept, _ := part.Damage(); kept != "" {
			_ = at.disk.RemoveAll(kept) // as nodesvc does
		}
	}
	at.isRotten.Store(false)
}

func (n *nemesis) rot(at *node) {
	at.isRotten.Store(true)
	n.checker.transcript.add("fault", fmt.Sprintf("%s has %s", at.id, rotFile(n.T, at.disk, n.random)))
	n.checker.count(func(c *counts) { c.Rots++ })
}

// startRotten starts a node until a process has verified all files.
func (n *nemesis) startRotten(at *node) {
	var err error
	for range startsMax {
		at.last, at.crashedDisk = nil, nil
		at.hasOlderDisk.Store(true)
		if err = at.start(n.random); err == nil {
			if err = at.process().verifyFiles(); err != nil {
				n.crash(at)
			}
		}
		if !slotlog.IsDamaged(err) {
			break
		}
	}
	if err != nil {
		n.checker.violation("%s does not recover from a damaged file: %v", at.id, err)
	}
}

// verifyFiles does what the background check of nodesvc does.
func (p *process) verifyFiles() error {
	return p.engine.VerifyFiles(p.ctx, 0, 1, replication.Urgent)
}

// repairer is a part of a process that repairs its files when it is opened.
type repairer interface {
	Damage() (kept string, cause error)
}

func (p *process) repairers() []repairer {
	if log, isOnDisk := p.log.Store.(repairer); isOnDisk {
		return []repairer{log, p.alarms, p.engine}
	}
	return nil
}

// checkRepairs checks that a process which starts finds damage only if there is some: a crash explains everything else.
func (p *process) checkRepairs() {
	var damage error
	for _, part := range p.repairers() {
		_, cause := part.Damage()
		damage = errors.Join(damage, cause)
	}
	switch {
	case damage == nil || p.boot == 1 || p.scenario.Forgetful:
	case p.isRotten.Load():
		p.checker.count(func(c *counts) { c.Repairs++ })
	default:
		p.checker.violation("%s has found damage in sound files: %v", p.id, damage)
	}
}
