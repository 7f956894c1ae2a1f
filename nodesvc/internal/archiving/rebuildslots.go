package archiving

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archivefill"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

// Limits of a node that fills its slots.
const (
	fillSlotsMax = archive.SlotsAtOnce
	fillKeysMax  = 64        // at a time
	fillBytesMax = 128 << 20 // of these keys together; a larger one is alone
	// fillReadsMax is how often the archive is read again for slots that miss an object: a cluster that still runs may have merged it.
	fillReadsMax = 3
)

// Engine is the part of a replication.Engine that fills slots.
type Engine interface {
	keyalarms.Engine
	UpdateParts(ctx context.Context, slot api.Slot, key []byte, records iter.Seq2[[]byte, error]) error
	BeginHold(ctx context.Context, slot api.Slot) (held context.Context, end func(), err error)
	Holds(ctx context.Context, slot api.Slot) bool
	Restore(ctx context.Context, slot api.Slot, state io.Reader, over bool) error
	CheckRestore(slot api.Slot, state io.Reader) error
}

// slotFiller gives slots the state that an archive has of them.
type slotFiller struct {
	*rebuildSource
	report *fillReport
	keys   *semaphore.Weighted
	bytes  *semaphore.Weighted
}

func newSlotFiller(source *rebuildSource, report *fillReport) *slotFiller {
	return &slotFiller{source, report, semaphore.NewWeighted(fillKeysMax), semaphore.NewWeighted(fillBytesMax)}
}

// fillAll fills slots in their order, and reports each.
func (f *slotFiller) fillAll(ctx context.Context, slots []api.Slot) error {
	for reads := 1; len(slots) > 0; reads++ {
		if err := f.read(ctx); err != nil {
			return err
		}
		var filling errgroup.Group
		filling.SetLimit(fillSlotsMax)
		fills := make([]*slotFill, len(slots))
		for i, slot := range slots {
			fill := &slotFill{slotFiller: f, result: archivefill.Filled{Slot: slot}, listed: map[string]bool{}}
			fills[i] = fill
			filling.Go(func() error {
				switch err := fill.run(ctx); {
				case ctx.Err() != nil:
					return ctx.Err()
				case err != nil:
					f.report.send(archivefill.Event{Failed: endpoint.ProblemOf(err)})
				case !fill.missesObject || reads == fillReadsMax:
					f.report.send(archivefill.Event{Filled: &fill.result})
				default:
					fill.isRepeated = true
				}
				return nil
			})
		}
		if err := filling.Wait(); err != nil {
			return err
		}
		slots = nil
		for _, fill := range fills {
			if fill.isRepeated {
				slots = append(slots, fill.result.Slot)
			}
		}
	}
	return nil
}

// slotFill is one attempt to fill a slot.
type slotFill struct {
	*slotFiller
	last       archive.Point // of the slot
	erased     erasedKeys
	isWhole    bool
	isRepeated bool

	mu           sync.Mutex
	result       archivefill.Filled
	missesObject bool
	listed       map[string]bool // the archive's keys, without erased ones
}

// run returns an error if the slot must be filled again. What the archive lacks is in the result.
func (f *slotFill) run(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	slot := f.result.Slot
	if !f.agent.Node.Owns(slot) {
		return api.NewProblem(api.CodeSlotMoving, "the node does not serve slot %d", slot)
	}
	f.result.Losses = f.lostUploads()
	last, lacks, err := f.slotPoint(ctx, slot)
	if f.lose(nil, errors.Join(lacks, err)); err == nil {
		f.last, f.isWhole = last, f.reader.IsWhole(slot, last)
		if err := f.fillKeys(ctx); err != nil {
			return err
		}
		if err := f.deleteUnlisted(ctx); err != nil {
			return err
		}
	}
	f.result.Seq, err = f.position(ctx)
	return err
}

// position returns the slot's last record, if this node is its primary.
func (f *slotFill) position(ctx context.Context) (seq uint64, err error) {
	err = f.opened.Engine.Read(ctx, f.result.Slot, func() error {
		if f.opened.Log != nil {
			seq = f.opened.Log.Applied(f.result.Slot).Seq
		}
		return nil
	}, false)
	return seq, err
}

func (f *slotFill) fillKeys(ctx context.Context) (err error) {
	if f.erased, err = f.agent.erasedIn(ctx, f.result.Slot); err != nil {
		return err
	}
	if f.isWhole {
		if err := f.sortOut(nil, f.fillWhole(ctx)); err != nil {
			return err
		}
	}
	filling, ctx := errgroup.WithContext(ctx)
	for key, err := range f.reader.Keys(ctx, f.result.Slot) {
		if err != nil {
			f.lose(nil, err)
			break
		}
		if len(key) == 0 {
			continue
		}
		if f.keys.Acquire(ctx, 1) != nil {
			break
		}
		filling.Go(func() error {
			defer f.keys.Release(1)
			return f.sortOut(key, f.fillKey(ctx, key))
		})
	}
	return filling.Wait()
}

// sortOut returns an error that another attempt may mend, and notes any other as a loss.
func (f *slotFill) sortOut(key []byte, err error) error {
	switch api.CodeOf(err) {
	case "", api.CodeInvalid, api.CodeBadKey, api.CodeTooLarge, api.CodeStateUnusable, api.CodeInternal:
		if errors.Is(err, context.Canceled) {
			return err
		}
		f.lose(key, err)
		return nil
	}
	return err
}

// lose notes a loss, unless err is nil.
func (f *slotFill) lose(key []byte, err error) {
	if err == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.missesObject = f.missesObject || errors.Is(err, archive.ErrMissing)
	f.result.Losses = append(f.result.Losses, archivefill.Loss{Slot: new(f.result.Slot), Key: api.EncodeKey(key), Reason: err.Error()})
}

// note adds to the result that a state of a time is in place.
func (f *slotFill) note(changed time.Time, isKey bool) {
	if isKey {
		f.report.countKey()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if isKey {
		f.result.Keys++
	}
	if changed.After(f.result.Changed) {
		f.result.Changed = changed
	}
}
