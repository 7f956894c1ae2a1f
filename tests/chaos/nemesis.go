//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// nemesis injects the faults of the schedule one after another, and waits in between until the cluster has recovered.
type nemesis struct {
	cluster  *Cluster
	observer *observer
	control  *controlLoad
	counts   *counts
	schedule *Schedule
}

// run injects faults until the run is over, or ctx ends. It fails if the cluster does not recover.
func (n *nemesis) run(ctx context.Context, planned time.Duration) error {
	for {
		tally := n.counts.snapshot()
		if ctx.Err() != nil || tally.isOver(planned) {
			return ctx.Err()
		}
		fault := n.schedule.Next()
		n.cluster.log.Printf("fault %d: %s", tally.Injected+1, fault)
		if err := n.inject(ctx, fault); err != nil {
			return fmt.Errorf("after %s: %w", fault, err)
		}
		n.counts.do(func(t *Tally) { t.Injected++; t.Faults[fault.Kind]++ })
		if err := n.recover(ctx); err != nil {
			return fmt.Errorf("after %s: %w", fault, err)
		}
	}
}

// recover waits until every in-sync set is complete, unless there are enough replicas for the next fault.
func (n *nemesis) recover(ctx context.Context) error {
	if n.observer.replicaCount() > 2 {
		return nil
	}
	return n.observer.awaitSteady(ctx, n.observer.missingReplicas)
}

func (n *nemesis) inject(ctx context.Context, s Fault) error {
	switch s.Kind {
	case Kill:
		return n.kill(ctx, s)
	case Pause:
		return n.pause(ctx, s)
	case CutPair:
		return n.cut(ctx, s, []direction{{s.Victim, s.Other}, {s.Other, s.Victim}})
	case CutOneWay:
		return n.cut(ctx, s, []direction{{s.Victim, s.Other}})
	case CutControl:
		return n.cut(ctx, s, both(s.Victim, n.cluster.fleet.Members))
	case CutPeers:
		return n.cut(ctx, s, both(s.Victim, n.cluster.fleet.Nodes))
	case Isolate:
		return n.cut(ctx, s, both(s.Victim, n.cluster.fleet.All()))
	case TransferLeader:
		return n.transferLeader(ctx)
	case PauseLeader:
		return n.pauseLeaders(ctx)
	case RollingRestart:
		return n.rollingRestart(ctx)
	case Partition:
		return n.cut(ctx, s, n.side(s.Victim, s.Other))
	case CutAndKill:
		return n.cutAndKill(ctx, s)
	case DiskFull:
		return n.fill(ctx, s)
	case HungDisk:
		return n.hangDisk(ctx, s)
	case ReplaceMember:
		return n.replaceMember(ctx, s)
	case ReuseAddress:
		return n.reuseAddress(ctx, s)
	case RestoredDisk:
		return n.restoreDisk(ctx, s)
	case FlippedBytes:
		return n.flipBytes(ctx, s)
	case KillService:
		return n.killService(ctx, s)
	case KillBoth:
		return n.killBoth(ctx, s)
	case PauseService:
		return n.pauseService(ctx, s)
	case CrashingKey:
		return n.crashKey(ctx)
	default:
		return fmt.Errorf("cannot do %q", s.Kind)
	}
}

func (n *nemesis) kill(ctx context.Context, s Fault) error {
	process := n.cluster.processes[s.Victim]
	process.Kill()
	_ = pace.Sleep(ctx, s.Length)
	process.Start()
	return n.cluster.awaitReady(ctx, s.Victim)
}

func (n *nemesis) pause(ctx context.Context, s Fault) error {
	process := n.cluster.processes[s.Victim]
	process.Signal(syscall.SIGSTOP)
	_ = pace.Sleep(ctx, s.Length)
	process.Signal(syscall.SIGCONT)
	return n.cluster.awaitReady(ctx, s.Victim)
}

func (n *nemesis) cut(ctx context.Context, s Fault, ways []direction) error {
	n.cutUntil(ways, func() { _ = pace.Sleep(ctx, s.Length) })
	return nil
}

// cutUntil blocks network directions while f runs.
func (n *nemesis) cutUntil(ways []direction, f func()) {
	n.counts.cut(+1)
	defer n.counts.cut(-1)
	n.cluster.network.Cut(ways)
	defer n.cluster.network.Heal(ways)
	f()
}

// side returns all directions between two processes and all others.
func (n *nemesis) side(one, two string) (ways []direction) {
	for _, way := range append(both(one, n.cluster.fleet.All()), both(two, n.cluster.fleet.All())...) {
		if (way != direction{one, two} && way != direction{two, one}) {
			ways = append(ways, way)
		}
	}
	return ways
}

// cutAndKill kills a node that has just lost contact with another. A write that it acknowledged without the other one
// would be lost.
func (n *nemesis) cutAndKill(ctx context.Context, s Fault) error {
	process := n.cluster.processes[s.Victim]
	ways := []direction{{s.Victim, s.Other}, {s.Other, s.Victim}}
	n.cutUntil(ways, func() { _ = pace.Sleep(ctx, s.Length); process.Kill() })
	_ = pace.Sleep(ctx, lengthMin)
	process.Start()
	return n.cluster.awaitReady(ctx, s.Victim)
}

// transferLeader tries until there is a leader that hands over.
func (n *nemesis) transferLeader(ctx context.Context) error {
	return await(ctx, "the leader to hand over", func(ctx context.Context) bool {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return n.cluster.client.TransferLeader(within, "") == nil
	})
}

// rollingRestart restarts all processes one after another. It continues when the restarted process is ready and every
// in-sync set is complete.
func (n *nemesis) rollingRestart(ctx context.Context) error {
	for _, name := range n.cluster.fleet.All() {
		process := n.cluster.processes[name]
		if !process.Stop() {
			return fmt.Errorf("%w: %s did not stop on SIGTERM", ErrNotHealed, name)
		}
		process.Start()
		if err := n.cluster.awaitReady(ctx, name); err != nil {
			return err
		}
		if err := n.observer.awaitSteady(ctx, n.observer.missingReplicas); err != nil {
			return err
		}
	}
	return nil
}

// reuseAddress kills a process, and gives its address to one of another cluster for a while.
func (n *nemesis) reuseAddress(ctx context.Context, s Fault) error {
	process := n.cluster.processes[s.Victim]
	process.Kill()
	if err := n.cluster.foreign.replace(ctx, s.Victim, func() { _ = pace.Sleep(ctx, s.Length) }); err != nil {
		return err
	}
	process.Start()
	return n.cluster.awaitReady(ctx, s.Victim)
}

func (n *nemesis) fill(ctx context.Context, s Fault) error {
	leaves := uint64(0)
	if s.Low {
		leaves = lowFree
	}
	n.noteFullDisk(s)
	if err := n.cluster.disks[s.Victim].Fill(leaves); err != nil {
		return err
	}
	_ = pace.Sleep(ctx, s.Length)
	if err := n.cluster.disks[s.Victim].Free(); err != nil {
		return err
	}
	return n.cluster.awaitReady(ctx, s.Victim)
}

func (n *nemesis) hangDisk(ctx context.Context, s Fault) error {
	thaw, err := hosts.FreezeDisk(n.cluster.disks[s.Victim].dir)
	if err != nil {
		return err
	}
	_ = pace.Sleep(ctx, s.Length)
	if err := thaw(); err != nil {
		return err
	}
	return n.cluster.awaitReady(ctx, s.Victim)
}
