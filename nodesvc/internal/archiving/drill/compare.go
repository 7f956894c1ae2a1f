package drill

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/archiving/replay"
)

const (
	// workers is how many keys are read at once. A drill shares the node with requests.
	workers = 4
	// flushTimeout is how long a drill waits for the uploads of a batch.
	flushTimeout = time.Minute
	// clockSkewMax is by how much the archiver's clock may be behind this node's.
	clockSkewMax = time.Minute
)

var (
	errSkipped = errors.New("the key cannot be compared now")
	errDiffers = errors.New("it differs")
)

// subject is a key that is being compared.
type subject struct {
	Key
	parts []livePart
	taken time.Time // before the parts
	err   error     // the outcome so far
}

// livePart is a part of a key as the node had it.
type livePart struct {
	archive.Part
	at     archive.Position
	digest []byte // nil: the key lacked the part
}

// compareAll compares keys. It returns an error if no further key can be compared.
func (d *Drill) compareAll(ctx context.Context, keys []Key) error {
	subjects, wanted := make([]*subject, len(keys)), make(map[Key]bool)
	for i, key := range keys {
		subjects[i], wanted[key] = &subject{Key: key}, true
	}
	eachSubject(subjects, func(s *subject) { s.err = d.takeImages(ctx, s) })
	d.flush(ctx, subjects)
	for isLast := false; len(subjects) > 0; isLast = true {
		r, release, err := d.read(ctx, func(slot api.Slot, key []byte) bool { return wanted[Key{Slot: slot, Name: string(key)}] })
		if err != nil {
			return err
		}
		eachSubject(subjects, func(s *subject) {
			err := s.err
			if err == nil {
				err = d.compare(ctx, r, s)
			}
			if isLast || !errors.Is(err, archive.ErrMissing) { // the archiver may have merged the file
				d.count(s.Key, err)
				s.parts = nil
			}
		})
		release()
		subjects = slices.DeleteFunc(subjects, func(s *subject) bool { return s.parts == nil })
	}
	return ctx.Err()
}

func eachSubject(subjects []*subject, do func(*subject)) {
	var working errgroup.Group
	working.SetLimit(workers)
	for _, s := range subjects {
		working.Go(func() error { do(s); return nil })
	}
	_ = working.Wait()
}

func (d *Drill) takeImages(ctx context.Context, s *subject) error {
	s.taken = time.Now()
	if s.Name == "" {
		s.parts = []livePart{{Part: archive.State}} // flush sets its position
		return nil
	}
	for _, part := range []archive.Part{archive.State, archive.Alarms} {
		if part == archive.State && d.IsWhole {
			continue
		}
		digest := sha256.New()
		at, err := d.Node.WriteImage(ctx, s.Slot, []byte(s.Name), part, digest)
		live := livePart{Part: part, at: at, digest: digest.Sum(nil)}
		if errors.Is(err, fs.ErrNotExist) {
			live.digest = nil
		} else if err != nil {
			return fmt.Errorf("cannot read a key of slot %d: %w", s.Slot, err)
		}
		s.parts = append(s.parts, live)
	}
	return nil
}

// flush waits for the uploads of all slots at once, so that they share a bundle.
func (d *Drill) flush(ctx context.Context, subjects []*subject) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	bySlot := make(map[api.Slot][]*subject)
	for _, s := range subjects {
		bySlot[s.Slot] = append(bySlot[s.Slot], s)
	}
	var flushing sync.WaitGroup
	for slot, subjects := range bySlot {
		flushing.Go(func() {
			at, err := d.Node.Flush(ctx, slot)
			for _, s := range subjects {
				if err != nil {
					s.err = fmt.Errorf("cannot upload slot %d: %w", slot, err)
				} else if s.Name == "" {
					s.parts[0].at = at
				}
			}
		})
	}
	flushing.Wait()
}

func (d *Drill) compare(ctx context.Context, r *archive.Reader, s *subject) error {
	for _, part := range s.parts {
		at, err := pointOf(r.Catalog(), s.Slot, part.at)
		if err != nil {
			return err
		}
		stream, err := r.Open(ctx, s.Slot, []byte(s.Name), part.Part, at)
		switch {
		case errors.Is(err, archive.ErrGap): // the base was taken after the position
			return errSkipped
		case err == nil && s.Name == "":
			err = readAll(ctx, stream)
		case err == nil:
			err = d.comparePart(ctx, stream, part)
		}
		if err == nil {
			continue
		}
		if _, erased := r.At(ctx, s.Slot, []byte(s.Name), s.taken.Add(-clockSkewMax)); errors.Is(erased, archive.ErrErased) {
			return errSkipped
		}
		return err
	}
	return nil
}

// pointOf returns the point that stands for a position which the node has uploaded.
func pointOf(c *archive.Catalog, slot api.Slot, at archive.Position) (archive.Point, error) {
	newest, exists := c.Line(slot)
	if !exists || !newest.IsComplete {
		return archive.Point{}, errSkipped
	}
	switch {
	case newest.Has(at):
		return archive.Point{Line: newest.ID, Seq: at.Seq}, nil
	case at.Seq < newest.Begin.Seq || newest.IsBroken:
		return archive.Point{}, errSkipped
	default:
		return archive.Point{}, fmt.Errorf("the archive lacks changes of slot %d that were uploaded", slot)
	}
}

func (d *Drill) comparePart(ctx context.Context, stream *archive.Stream, live livePart) error {
	digest, what := sha256.New(), map[archive.Part]string{archive.State: "state", archive.Alarms: "alarms"}[live.Part]
	exists, err := d.Fold(ctx, stream, digest)
	switch {
	case err != nil:
		return err
	case exists && live.digest == nil:
		return fmt.Errorf("%w: the archive has %s of it, and the node has none", errDiffers, what)
	case !exists && live.digest != nil:
		return fmt.Errorf("%w: the node has %s of it, and the archive has none", errDiffers, what)
	case exists && !bytes.Equal(digest.Sum(nil), live.digest):
		return fmt.Errorf("%w: the archive has other %s of it than the node", errDiffers, what)
	default:
		return nil
	}
}

// readAll reads a stream, which authenticates each of its bytes.
func readAll(ctx context.Context, stream *archive.Stream) error {
	if stream.HasImage {
		image := stream.Image(ctx)
		defer image.Close()
		if _, err := io.Copy(io.Discard, image); err != nil {
			return err
		}
	}
	for _, err := range stream.Records(ctx) {
		if err != nil {
			return err
		}
	}
	return nil
}

// isUnusable reports whether an error is due to what the bucket has, and not to the way there.
func isUnusable(err error) bool {
	_, isObject := errors.AsType[*archive.ObjectError](err)
	return isObject || errors.Is(err, archive.ErrDamaged) || errors.Is(err, replay.ErrUnfit)
}

// count notes the outcome for a key.
func (d *Drill) count(key Key, err error) {
	switch {
	case err == nil:
		d.note(func(p *api.NodeDrill) { p.Keys++ })
	case errors.Is(err, errSkipped) || !d.Node.Serves(key.Slot):
		d.note(func(p *api.NodeDrill) { p.Skipped++ })
	case errors.Is(err, errDiffers) || isUnusable(err):
		d.differs(key, err.Error())
	default:
		d.fail(err)
	}
}

func (d *Drill) differs(key Key, reason string) {
	difference := api.DrillDifference{Slot: key.Slot, Key: api.EncodeKey([]byte(key.Name)), Reason: reason}
	d.note(func(p *api.NodeDrill) {
		if p.Keys, p.Different = p.Keys+1, p.Different+1; len(p.Differences) < api.ArchiveListMax {
			p.Differences = append(p.Differences, difference)
		}
	})
	d.Node.Differs(difference)
}
