// Package backup copies the state of all slots from their primaries into a directory, and restores it from there. The format of
// the state is up to the service.
//
// Each slot is consistent, but the slots are copied at different times. So the state of one key is consistent; that of several
// keys may be from different times. A backup can be restored into any cluster in which the same keys have the same slots.
package backup

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/slotclient"
)

// Limits of a run.
const (
	ParallelDefault = 4           // slots that are copied at once
	saveInterval    = time.Second // between two records of progress; a later run repeats what followed the last one
)

// Config configures Create and Restore.
type Config struct {
	Cluster slotclient.Cluster
	// Node returns a transport for requests to a node. With TLS, it verifies the node's id.
	Node   func(api.NodeID) *http.Transport
	Scheme string // of the nodes' URLs: http or https
	Actor  string // the operator's name; nodes reject requests without one
	// Parallel is the number of slots that are copied at once; 0 means ParallelDefault.
	Parallel int
	// Progress, if not nil, is called after each slot. It must not block.
	Progress func(Progress)
	// Now returns the current time, for the manifest.
	Now func() time.Time
}

// Progress is the progress of a backup or restore.
type Progress struct {
	Done   int   `json:"done"`   // slots, including those of earlier runs
	Total  int   `json:"total"`  // slots
	Before int   `json:"before"` // slots of earlier runs
	Bytes  int64 `json:"bytes"`  // copied in this run
	// Kept has the slots that an earlier run restored, and whose state has changed since. Only a restore with over replaces them.
	Kept []api.Slot `json:"kept,omitempty"`
}

// copier has the state of a run.
type copier struct {
	Config
	dir   directory
	nodes *slotclient.Client

	mu       sync.Mutex
	progress Progress
	saved    time.Time // when progress was last written to disk
}

func newCopier(config Config, path string, view *ring.View) *copier {
	if config.Parallel == 0 {
		config.Parallel = ParallelDefault
	}
	nodes := slotclient.New(slotclient.Config{Cluster: config.Cluster, Node: config.Node, Scheme: config.Scheme, Actor: config.Actor}, view)
	return &copier{Config: config, dir: directory(path), nodes: nodes}
}

func (c *copier) close() { c.nodes.Close() }

// forEachSlot calls do for each slot, Parallel at a time, until one fails.
func (c *copier) forEachSlot(ctx context.Context, slots []api.Slot, do func(context.Context, api.Slot) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	queue := make(chan api.Slot, len(slots))
	for _, slot := range slots {
		queue <- slot
	}
	close(queue)
	var workers sync.WaitGroup
	for range c.Parallel {
		workers.Go(func() {
			for slot := range queue {
				if ctx.Err() != nil {
					return
				}
				if err := do(ctx, slot); err != nil {
					cancel(fmt.Errorf("slot %d: %w", slot, err))
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// stateURL returns the URL of a slot's state.
func (c *copier) stateURL(node ring.Node, slot api.Slot) string {
	return c.nodes.URL(node, fmt.Sprintf("/.stead/slots/%d/state", slot))
}
