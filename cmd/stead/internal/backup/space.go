package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// reportAgeMax is how long it takes until the control plane knows that a node's disk is full.
	reportAgeMax = 3 * time.Second
	// A restore cannot fill a disk that has room for ampleFactor times the whole backup, plus ampleBytes. A node may have each state in
	// its log, in its store, and as a file of the service. Log and store also allocate files ahead.
	ampleFactor = 4
	ampleBytes  = 1 << 30
)

// bytes returns the size of all states.
func (m Manifest) bytes() (sum float64) {
	for _, slot := range m.Slots {
		sum += float64(slot.Bytes)
	}
	return sum
}

// takers returns the nodes that get slots.
func (t *target) takers(ctx context.Context) ([]api.Node, error) {
	list, err := t.config.Cluster.Nodes(ctx)
	return slices.DeleteFunc(list.Nodes, func(n api.Node) bool { return n.Status == api.NodeDown || n.Draining }), err
}

func (r *restoreRun) checkSpace(ctx context.Context, replicas int) error {
	if r.options.IgnoreSpace {
		return nil
	}
	return r.target.checkRoom(ctx, r.manifest.bytes(), replicas)
}

// checkRoom returns an error if a node has no room for its share of some bytes, in a cluster with so many replicas. The share is an
// estimate: slots differ in size, and stores compress them.
func (t *target) checkRoom(ctx context.Context, bytes float64, replicas int) error {
	nodes, err := t.takers(ctx)
	if err != nil {
		return err
	}
	weights := 0
	for _, node := range nodes {
		weights += node.Weight
	}
	for _, node := range nodes {
		if node.Store == nil {
			continue // it has not reported yet
		}
		if node.Store.Full != "" {
			return fullDisk(node)
		}
		served := float64(node.Weight) / float64(weights)
		copies := min(served*float64(replicas), 1)
		if node.Kind().Serves(api.KindSQLite) {
			copies += served
		}
		if needed := copies*bytes - float64(node.Store.Used); needed > float64(node.Store.Room) {
			return &Refusal{
				fmt.Sprintf("node %s needs about %.0f MB for its share of the backup, and has room for %d MB", node.ID, needed/1e6, node.Store.Room/1e6),
				"free disk space there, or add nodes, and run the command again; to try it anyway, add --ignore-space",
			}
		}
	}
	return nil
}

func fullDisk(node api.Node) error {
	return &Refusal{
		fmt.Sprintf("the disk of node %s is nearly full (%q)", node.ID, node.Store.Full),
		"free disk space there, or add nodes, and run the command again",
	}
}

// whileDisksHaveRoom calls write, and cancels it if a disk becomes nearly full. A node that continued would fill its disk completely.
// Sidecars write the service's files later, so the disks are also watched for a moment after write, unless they have ample room.
func (r *restoreRun) whileDisksHaveRoom(ctx context.Context, write func(context.Context) error) error {
	nodes, err := r.target.takers(ctx)
	if err != nil {
		return err
	}
	tight := make(map[api.NodeID]bool)
	for _, node := range nodes {
		if node.Store == nil || node.Store.Full == "" && float64(node.Store.Room) < ampleFactor*r.manifest.bytes()+ampleBytes {
			tight[node.ID] = true
		}
	}
	if len(tight) == 0 {
		return write(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() { cancel(r.target.awaitFullDisk(ctx, tight)) })
	if err := write(ctx); err != nil {
		return err
	}
	return pace.Sleep(ctx, reportAgeMax)
}

// awaitFullDisk returns an error when one of the nodes reports a full disk, or ctx ends.
func (t *target) awaitFullDisk(ctx context.Context, watched map[api.NodeID]bool) error {
	for {
		list, _ := t.config.Cluster.Nodes(ctx) // the restore itself needs no control plane
		for _, node := range list.Nodes {
			if watched[node.ID] && node.Store != nil && node.Store.Full != "" {
				return fullDisk(node)
			}
		}
		if err := pace.Sleep(ctx, lookInterval); err != nil {
			return err
		}
	}
}
