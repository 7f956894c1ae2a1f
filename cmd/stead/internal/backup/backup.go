// Package backup copies the state of all slots from their primaries into a directory, and restores it from there. The format of
// the state is up to the service.
//
// Each slot is consistent, but the slots are copied at different times. So the state of one key is consistent; that of several
// keys may be from different times. A backup can be restored into any cluster in which the same keys have the same slots. It has
// a snapshot of its service's part of the control plane, with which an empty cluster can become such a one.
package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/slotclient"
)

// Limits of a run.
const (
	ParallelDefault = 4           // slots that are copied at once
	saveInterval    = time.Second // between two records of a restore's progress; a later run repeats what followed the last one
)

// Cluster is the control plane. *client.Client implements it.
type Cluster interface {
	Ring(context.Context) (*ring.View, error)
	Nodes(context.Context) (api.NodeList, error)
	Slots(context.Context) (api.SlotFeed, error)
	ServiceSnapshot(context.Context) (io.ReadCloser, error)
	Rebuild(ctx context.Context, snapshot io.ReadSeeker, size int64) (api.ChangeResponse, error)
	RecreateSlots(context.Context) (api.ChangeResponse, error)
}

// Config configures Create and Restore.
type Config struct {
	Cluster Cluster
	Nodes   slotclient.Config
	// RecordDir is where a restore saves its progress; empty: nowhere.
	RecordDir string
	// Say, if not nil, tells the operator what a backup or a restore does or waits for.
	Say func(format string, args ...any)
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
	Before int   `json:"before"` // slots of earlier runs of a restore
	Bytes  int64 `json:"bytes"`  // copied in this run
	// Kept has the slots that an earlier run restored, and whose state has changed since. Only a restore with over replaces them.
	Kept []api.Slot `json:"kept,omitempty"`
}

// advance counts a completed slot. It calls report, unless that is nil.
func (p *Progress) advance(bytes int64, report func(Progress)) {
	p.Done++
	p.Bytes += bytes
	if report != nil {
		report(*p)
	}
}

// saveTimer says when a restore writes its progress to disk.
type saveTimer struct{ last time.Time }

// isDue is true once per saveInterval.
func (s *saveTimer) isDue() bool {
	if time.Since(s.last) < saveInterval {
		return false
	}
	s.last = time.Now()
	return true
}

func (c Config) say(format string, args ...any) {
	if c.Say != nil {
		c.Say(format, args...)
	}
}

// forEachSlot calls do for each slot, Parallel at a time, until one fails.
func (c Config) forEachSlot(ctx context.Context, slots []api.Slot, do func(context.Context, api.Slot) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pace.ForEach(ctx, cmp.Or(c.Parallel, ParallelDefault), slots, func(slot api.Slot) {
		if err := do(ctx, slot); err != nil {
			cancel(fmt.Errorf("slot %d: %w", slot, err))
		}
	})
	return context.Cause(ctx)
}

// statePath returns the path of a slot's state on a node.
func statePath(slot api.Slot) string { return fmt.Sprintf("/.stead/slots/%d/state", slot) }
