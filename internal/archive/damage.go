package archive

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
)

// audit notes in the next catalog which of its objects the bucket has lost. Merging would notice that too, but reads the oldest runs only
// four times in a retention. a.mu is held.
func (a *archiver) audit(ctx context.Context, next *Catalog) error {
	objects, err := a.Archive.list(ctx, dirData)
	if err != nil {
		return err
	}
	sizes := make(map[string]int64, len(objects))
	for _, object := range objects {
		sizes[object.Name] = object.Size
	}
	if size := sizes[next.Snapshot]; next.Snapshot != "" && (size == 0 || size != sizes[next.Snapshot+copySuffix]) {
		a.Logger.Warn("the archive has lost a copy of its snapshot of the control plane, and gets another", "object", a.Archive.path(next.Snapshot))
		next.Snapshot = ""
	}
	manifests := make(map[string][]file, len(next.Runs))
	for _, r := range next.Runs {
		if manifests[r.Manifest], err = a.auditRun(ctx, next, r, sizes); err != nil {
			return err
		}
	}
	a.manifests = manifests
	return nil
}

// auditRun returns the files of a run. An object counts as lost only if a read confirms the listing.
func (a *archiver) auditRun(ctx context.Context, next *Catalog, r run, sizes map[string]int64) (files []file, _ error) {
	note := func(name string, from, to api.Slot, err error) error {
		unusable, is := errors.AsType[*ObjectError](err)
		if !is {
			return err
		}
		a.Logger.Error("the archive has lost an object; its slots are uploaded again", "error", unusable)
		next.markDamaged(r, from, to, name, faultOf(unusable, a.clock.read()))
		return nil
	}
	if next.hasFault(r.Manifest) {
		return nil, nil
	}
	if files = a.manifests[r.Manifest]; files == nil || sizes[r.Manifest] == 0 {
		if err := a.Archive.getJSON(ctx, r.Manifest, &files); err != nil {
			return nil, note(r.Manifest, 0, api.Slot(len(next.Lines)-1), err)
		}
	}
	for _, f := range files {
		if sizes[f.Name] == f.Size || r.IsDamaged && next.hasFault(f.Name) {
			continue
		}
		from, to := f.slots()
		_, err := new(blockCache).index(ctx, a.Archive, f, true)
		if err = note(f.Name, from, to, err); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// openRuns gives the reader the tables of the catalog's runs. An object that is known to be lost has items only of damaged lines, so the
// lines that have begun since are read without it.
func (r *Reader) openRuns(ctx context.Context, a *Archive) (err error) {
	c := r.catalog
	if !slices.ContainsFunc(c.Runs, func(r run) bool { return r.IsDamaged }) {
		r.scanner.tables, err = a.tables(ctx, c.Runs)
		return err
	}
	if r.scanner.tables, err = a.soundTables(ctx, c, c.Runs); err != nil {
		return err
	}
	r.withLost = new(r.scanner)
	if r.withLost.tables, err = a.tables(ctx, c.Runs); isObjectError(err) {
		r.withLost.err, err = err, nil
	}
	return err
}

func isObjectError(err error) bool {
	_, is := errors.AsType[*ObjectError](err)
	return is
}

// scannerOf returns the scanner that has all items of a line, which may be nil.
func (r *Reader) scannerOf(l *Line) scanner {
	if r.withLost != nil && (l == nil || l.IsDamaged) {
		return *r.withLost
	}
	return r.scanner
}

// Keys yields the keys of a slot that have had state or alarms at some moment. That of a Whole line is empty.
//
// If a lost object has some, and the slot was uploaded again since, it yields those of the new lines. At refuses the earlier moments then.
func (r *Reader) Keys(ctx context.Context, slot api.Slot) iter.Seq2[[]byte, error] {
	if at, _, err := r.Latest(slot); err == nil && !r.lines(slot).find(at.Line).IsDamaged && isObjectError(r.checkKeys(ctx, slot)) {
		return r.scanner.keys(ctx, slot)
	}
	return r.scannerOf(nil).keys(ctx, slot)
}

// checkKeys returns an error if the keys of a slot's damaged lines cannot be listed.
func (r *Reader) checkKeys(ctx context.Context, slot api.Slot) error {
	if r.withLost != nil {
		for _, err := range r.withLost.keys(ctx, slot) {
			if err != nil {
				return err
			}
		}
	}
	return nil
}
