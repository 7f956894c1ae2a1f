//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

// snapshotAge is how old a snapshot is at least when it is restored. Marks take up to a second to reach the control plane's log.
const snapshotAge = 2 * time.Second

// restoreDisk takes a snapshot of a node's directory, kills the node a little later, and restores the snapshot. If slots have no
// second copy, it restores nothing.
func (n *nemesis) restoreDisk(ctx context.Context, s Fault) error {
	snapshot := n.cluster.path("snapshot")
	defer os.RemoveAll(snapshot)
	if err := n.cluster.snapshot(s.Victim, snapshot); err != nil {
		return err
	}
	_ = pace.Sleep(ctx, snapshotAge-steadyFor)
	if err := n.observer.awaitSteady(ctx, n.observer.missingReplicas); err != nil {
		return err
	}
	victims := []string{s.Victim}
	if s.PowerCut {
		victims = append(victims, slices.DeleteFunc(slices.Clone(n.cluster.fleet.Nodes), func(name string) bool { return name == s.Victim })...)
		n.counts.cut(+1) // no write can be acknowledged
		defer n.counts.cut(-1)
	}
	n.cluster.killMachines(victims)
	if dir := n.cluster.path(s.Victim); n.cluster.config.Replicas > 1 {
		if err := errors.Join(os.RemoveAll(dir), os.Rename(snapshot, dir)); err != nil {
			return fmt.Errorf("cannot restore %s: %w", dir, err)
		}
	}
	_ = pace.Sleep(ctx, s.Length)
	for i, name := range victims {
		if i == 1 {
			_ = pace.Sleep(ctx, lengthMin)
		}
		for _, process := range n.cluster.processesOf(name) {
			process.Start()
		}
	}
	if err := n.cluster.awaitReady(ctx, victims...); err != nil {
		return err
	}
	return n.observer.awaitSteady(ctx, n.observer.missingReplicas)
}

// snapshot copies a node's directory while its processes are suspended.
func (l *Cluster) snapshot(node, to string) error {
	l.signalMachine(node, syscall.SIGSTOP)
	defer l.signalMachine(node, syscall.SIGCONT)
	var output []byte
	var err error
	for range 2 { // a call that deletes a file may still have been in progress
		if err = os.RemoveAll(to); err != nil {
			break
		}
		if output, err = exec.Command("cp", "-a", l.path(node), to).CombinedOutput(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("cannot take a snapshot of %s: %w: %s", node, err, output)
}

// killMachines kills nodes and their services, all at the same moment.
func (l *Cluster) killMachines(nodes []string) {
	for _, node := range nodes {
		l.signalMachine(node, syscall.SIGSTOP)
	}
	for _, node := range nodes {
		if l.config.Service.hasSidecars() && !l.runsAlone(node) {
			l.signalService(node, syscall.SIGKILL)
		}
		for _, process := range l.processesOf(node) {
			process.Kill()
		}
	}
}

func (l *Cluster) signalMachine(node string, signal syscall.Signal) {
	l.processes[node].Signal(signal)
	if l.config.Service.hasSidecars() {
		l.signalService(node, signal)
	}
}

// processesOf returns the supervised processes of a node.
func (l *Cluster) processesOf(node string) []*Process {
	if service := l.processes[serviceOf(node)]; service != nil {
		return []*Process{service, l.processes[node]}
	}
	return []*Process{l.processes[node]}
}
