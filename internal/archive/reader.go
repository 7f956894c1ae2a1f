package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// readAttempts is how often a read lists the objects, if the archiver has deleted what it had listed.
const readAttempts = 5

// ReadOptions say what a Reader is for.
type ReadOptions struct {
	// Wants reports whether a key will be read; that of a Whole line is empty. Nil: all are, in the order of their slots. Several
	// goroutines call it at once.
	Wants func(slot api.Slot, key []byte) bool
	// Verifies has all bundles read and authenticated as a whole, also those that have no wanted key.
	Verifies bool
	// Scratch takes what the archiver has not merged yet, sorted and encrypted. The caller empties it afterwards. Nil: memory does.
	Scratch bucket.Bucket
}

// Reader reads an archive with all that was uploaded before Read, merged or not. Its methods are safe for concurrent use.
//
// The archiver deletes the files that it has merged after an hour, and at once for an erasure. Errors then wrap ErrMissing, and a new
// Reader succeeds.
type Reader struct {
	catalog *Catalog
	scanner scanner
	hasLost error // see Lost
	// withLost also reads the objects that the catalog knows to be lost, and scanner does not. Nil: there are none.
	withLost *scanner
}

// Read returns a Reader.
func (a *Archive) Read(ctx context.Context, options ReadOptions) (*Reader, error) {
	options.Scratch = cmp.Or(options.Scratch, bucket.Bucket(new(bucket.Memory)))
	bundles := a.bundles(options.Wants)
	if options.Verifies {
		bundles = a.bundles(nil)
	}
	return retryMissing(func() (*Reader, error) { return a.read(ctx, options, bundles) })
}

func retryMissing[T any](listAndRead func() (T, error)) (result T, err error) {
	for range readAttempts {
		if result, err = listAndRead(); !errors.Is(err, ErrMissing) {
			break
		}
	}
	return result, err
}

// read lists the bundles before it reads the catalog: a bundle that the listing lacks is then in the catalog.
func (a *Archive) read(ctx context.Context, options ReadOptions, bundles *bundleSource) (*Reader, error) {
	objects, err := a.list(ctx, dirIn)
	if err != nil {
		return nil, err
	}
	c, err := a.Newest(ctx)
	if err != nil {
		return nil, err
	}
	r := &Reader{catalog: c.clone(), scanner: scanner{cache: new(blockCache)}}
	if options.Wants == nil {
		r.scanner.ahead = aheadSize
	}
	if err := r.openRuns(ctx, a); err != nil {
		return nil, err
	}
	unmerged := unmergedReader{Reader: r, archive: a, bundles: bundles, options: options, isListed: inboxOf(objects)}
	r.hasLost = c.lostBundle()
	if err = unmerged.take(ctx, c.unmerged(objects)); r.hasLost != nil {
		r.catalog.Uploaded.Until = time.Time{} // the nodes had uploaded more than the bucket has
	}
	return r, err
}

// unmergedReader adds the bundles that the archiver has not merged to a Reader.
type unmergedReader struct {
	*Reader
	archive  *Archive
	bundles  *bundleSource
	options  ReadOptions
	isListed inbox
}

func (r unmergedReader) take(ctx context.Context, objects []bucket.Object) error {
	if len(objects) == 0 {
		return nil
	}
	waiting, err := r.archive.waiting(ctx, r.catalog)
	for err == nil && len(objects) > 0 {
		var b batch
		if b, objects, err = r.bundles.readBatch(ctx, r.catalog, r.isListed, objects); err != nil {
			return err
		}
		if err := r.noteUnusable(b.unusable); err != nil {
			return err
		}
		b.add(waiting)
		in := intake{catalog: r.catalog, now: time.Now(), wants: r.options.Wants}
		in.take(&b.Bundle)
		waiting, err = &in.waiting, r.addItems(ctx, in.items)
	}
	return err
}

// noteUnusable returns an error if the archiver has deleted a bundle since the listing.
func (r unmergedReader) noteUnusable(all map[string]*ObjectError) error {
	for name, unusable := range all {
		if errors.Is(unusable, ErrMissing) && r.isListed[name] {
			return unusable
		}
		r.catalog.Faults[name] = faultOf(unusable, time.Now())
		if _, isBundle := uploaderOf(name); isBundle {
			r.hasLost = unusable
		}
	}
	return nil
}

func (r unmergedReader) addItems(ctx context.Context, items []item) error {
	scratch := Open(r.options.Scratch, r.archive.key, r.archive.id)
	runs, err := scratch.writeRun(ctx, 0, run{}, items)
	tables, tablesErr := scratch.tables(ctx, runs)
	if err = errors.Join(err, tablesErr); err != nil {
		return fmt.Errorf("cannot keep what is not merged yet: %w", err)
	}
	if r.scanner.tables = append(r.scanner.tables, tables...); r.withLost != nil {
		r.withLost.tables = append(r.withLost.tables, tables...)
	}
	return nil
}

// Catalog returns the catalog as it would be after the archiver's next round.
func (r *Reader) Catalog() *Catalog { return r.catalog }

// Faults names the objects that are known to be damaged, missing or foreign.
func (r *Reader) Faults() []string { return r.catalog.faults() }

// Lost returns an error if one of the last uploads cannot be read. Any slot may then lack its last changes, although its line has no gap.
// A running cluster uploads them again.
func (r *Reader) Lost() error { return r.hasLost }

// envelopes yields the envelopes of a key in a line, in their order.
func (r *Reader) envelopes(ctx context.Context, slot api.Slot, key []byte, line LineID) iter.Seq2[envelope, error] {
	return func(yield func(envelope, error) bool) {
		from := place{slot: slot, key: key, line: line}
		to := from
		to.line.Number++
		for it, err := range r.scannerOf(r.lines(slot).find(line)).scan(ctx, span{from.id(sectionEnvelopes), to.id(sectionEnvelopes)}) {
			if err != nil {
				yield(envelope{}, err)
				return
			}
			if e := envelopeOf(it); !r.catalog.isErased(e.place) && !yield(e, nil) {
				return
			}
		}
	}
}

func (r *Reader) lines(slot api.Slot) lines {
	if int(slot) >= len(r.catalog.Lines) {
		return nil
	}
	return r.catalog.Lines[slot]
}
