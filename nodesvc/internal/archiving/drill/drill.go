// Package drill restores keys from an archive, and compares them with the live state at the same position in the log. It changes no key.
//
// The invariant: a key counts as compared only if its images from the bucket and from the node were both read to their ends.
package drill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// batchMax is how many keys are compared by one reader of the archive.
const batchMax = 5000

// Node is the node whose slots are compared.
type Node interface {
	Serves(api.Slot) bool
	// Keys yields the keys that have state or alarms, perhaps twice. Those of a service that is archived as a whole have only alarms.
	Keys(api.Slot) iter.Seq2[Key, error]
	// WriteImage writes a part of a key as it is now, and returns that position. The error is fs.ErrNotExist if the key lacks the part.
	WriteImage(ctx context.Context, slot api.Slot, key []byte, part archive.Part, to io.Writer) (archive.Position, error)
	// Flush returns when all that a slot has applied is uploaded.
	Flush(context.Context, api.Slot) (archive.Position, error)
	// Differs is called for each key that the archive does not restore as the node has it.
	Differs(api.DrillDifference)
}

// Key is a key of a slot. The empty one stands for a slot that is archived as a whole.
type Key struct {
	Slot    api.Slot
	Name    string
	Written time.Time // zero: that is not known
}

// Config configures a Drill.
type Config struct {
	Node    Node
	Slots   []api.Slot // that it serves
	All     bool       // otherwise a sample is compared
	IsWhole bool       // the service's state is archived by slot
	Archive *archive.Archive
	Fold    archive.Folder
	TempDir string // for uploads that are not merged yet; empty: they stay in memory
}

// Drill is one drill of a node.
type Drill struct {
	Config

	mu       sync.Mutex
	progress api.NodeDrill
}

// New returns a Drill that has not begun.
func New(config Config) *Drill {
	return &Drill{Config: config, progress: api.NodeDrill{Slots: len(config.Slots)}}
}

// Progress returns how far the drill is, without Done. It may be called during Run.
func (d *Drill) Progress() api.NodeDrill {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.progress
}

func (d *Drill) note(change func(*api.NodeDrill)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.progress)
}

// fail notes why something could not be compared.
func (d *Drill) fail(err error) {
	d.note(func(p *api.NodeDrill) {
		if p.Problem == "" {
			p.Problem = err.Error()
		}
	})
}

// Run compares the keys. Progress has the result.
func (d *Drill) Run(ctx context.Context) {
	if err := errors.Join(d.run(ctx), ctx.Err()); err != nil {
		d.fail(err)
	}
}

func (d *Drill) run(ctx context.Context) error {
	lister := &lister{Drill: d}
	defer lister.close()
	if err := lister.open(ctx); err != nil {
		return err
	}
	if !d.All {
		defer d.note(func(p *api.NodeDrill) { p.SlotsDone = p.Slots })
		return d.compareAll(ctx, lister.sample(ctx))
	}
	var batch []Key
	for i, slot := range d.Slots {
		for batch = append(batch, lister.all(ctx, slot)...); len(batch) >= batchMax || i == len(d.Slots)-1 && len(batch) > 0; {
			count := min(len(batch), batchMax)
			if err := d.compareAll(ctx, batch[:count]); err != nil {
				return err
			}
			batch = batch[count:]
			d.note(func(p *api.NodeDrill) { p.SlotsDone = i })
		}
	}
	d.note(func(p *api.NodeDrill) { p.SlotsDone = p.Slots })
	return nil
}

// read returns a reader of the archive, and the function that frees what it uses.
func (d *Drill) read(ctx context.Context, wants func(api.Slot, []byte) bool) (r *archive.Reader, release func(), err error) {
	options, release := archive.ReadOptions{Wants: wants, Verifies: true}, func() {}
	if d.TempDir != "" {
		dir := ""
		if err = os.MkdirAll(d.TempDir, 0o700); err == nil {
			dir, err = os.MkdirTemp(d.TempDir, "drill-")
		}
		if err != nil {
			return nil, nil, fmt.Errorf("cannot create a scratch directory: %w", err)
		}
		options.Scratch, release = bucket.Dir(dir), func() { _ = os.RemoveAll(dir) } // otherwise the next start does
	}
	if r, err = d.Archive.Read(ctx, options); err != nil {
		release()
		return nil, nil, fmt.Errorf("cannot read the archive: %w", err)
	}
	if lost := r.Lost(); lost != nil {
		d.fail(lost)
	}
	return r, release, nil
}
