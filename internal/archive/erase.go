package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// erasure says that a key's items up to a record are erased. It stays for a retention, because a bundle may arrive late.
type erasure struct {
	Line LineID    `json:"line"`
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"`
	Slot api.Slot  `json:"slot"`
}

// keyHash identifies a key without naming it.
func (a *Archive) keyHash(slot api.Slot, key []byte) string {
	return hex.EncodeToString(a.key.derive(keyPrefix(slot, key), "erasure", 16))
}

func (c *Catalog) erasureOf(slot api.Slot, key []byte) (e erasure, exists bool) {
	if !c.erasedSlots[slot] {
		return e, false
	}
	e, exists = c.Erasures[c.keyHash(slot, key)]
	return e, exists
}

// indexErasures must be called when Erasures has got another slot.
func (c *Catalog) indexErasures() {
	c.erasedSlots = make(map[api.Slot]bool)
	for _, e := range c.Erasures {
		c.erasedSlots[e.Slot] = true
	}
}

func (c *Catalog) isErased(at place) bool {
	e, exists := c.erasureOf(at.slot, at.key)
	return exists && !(Point{e.Line, e.Seq}).Before(Point{at.line, at.seq})
}

// erasing is an erasure in progress.
type erasing struct {
	api.ArchiveErasure
	key  []byte
	mark erasure
}

// erase does the erasures whose deletions the archive has.
func (a *archiver) erase(ctx context.Context) (did bool, err error) {
	tasks, err := a.dueErasures(ctx)
	if err != nil || len(tasks) == 0 {
		return false, err
	}
	if err := a.markErased(ctx, tasks); err != nil {
		return false, err
	}
	if err := a.round(ctx); err != nil { // bundles that repeat old records are gone then
		return false, err
	}
	for _, r := range a.current().Runs {
		if err := a.eraseIn(ctx, r, tasks); err != nil {
			return false, err
		}
	}
	if err := a.sweep(ctx, 0); err != nil {
		return false, err
	}
	var erased []api.ArchiveErased
	versions := ""
	if keeps, _ := bucket.KeepsVersions(ctx, a.Archive.bucket); keeps { // it may have begun after the archive was enabled
		versions = api.ArchiveKeepsVersions
	}
	for _, task := range tasks {
		remains := cmp.Or(a.current().remainsOf(task), versions)
		erased = append(erased, api.ArchiveErased{ID: task.ID, Position: task.Position, Remains: remains})
	}
	if err := a.update(ctx, func(*Catalog) {}, erased...); err != nil {
		return false, err
	}
	for _, task := range tasks {
		a.erased[task.ArchiveErasure] = true
	}
	return true, nil
}

// dueErasures returns the erasures of the order that can be done now.
func (a *archiver) dueErasures(ctx context.Context) (tasks []erasing, err error) {
	c, ordered := a.current(), a.Order().Archiver.Erasures
	maps.DeleteFunc(a.erased, func(e api.ArchiveErasure, _ bool) bool { return !slices.Contains(ordered, e) })
	var reader *Reader
	for _, e := range ordered {
		key, err := api.DecodeKey(e.Key)
		if err != nil || a.erased[e] || int(e.Slot) >= len(c.Lines) {
			continue
		}
		at, isDue := c.Lines[e.Slot].pointOf(e.Position)
		if !isDue {
			continue
		}
		if reader == nil {
			reader = &Reader{catalog: c, scanner: scanner{cache: new(blockCache)}}
			if reader.scanner.tables, err = a.Archive.soundTables(ctx, c, c.Runs); err != nil {
				return nil, err
			}
		}
		task := erasing{ArchiveErasure: e, key: key, mark: erasure{Line: at.Line, Seq: at.Seq, Time: a.Now().UTC(), Slot: e.Slot}}
		if err := task.findDeletion(ctx, reader); err != nil {
			return nil, err
		}
		tasks = append(tasks, task)
	}
	return tasks, nil
}

// pointOf returns the point of a position. isDue is false until the archive has come so far, or has a later line.
func (ls lines) pointOf(at api.LogPosition) (p Point, isDue bool) {
	for i, l := range slices.Backward(ls) {
		if l.ID.Epoch < at.Epoch || l.ID.Epoch == at.Epoch && l.Begin.Seq <= at.Seq {
			return Point{l.ID, at.Seq}, l.End.Seq >= at.Seq || i < len(ls)-1
		}
	}
	return Point{}, len(ls) > 0
}

// findDeletion moves the mark back to the key's deletion. The position was read after it, and a client may have written in between.
// Later records could not be replayed without that write.
func (t *erasing) findDeletion(ctx context.Context, r *Reader) error {
	var deletion, deletionBefore uint64 // the last record of the last deletion; the same when a write has followed it
	for e, err := range r.envelopes(ctx, t.Slot, t.key, t.mark.Line) {
		switch {
		case err != nil:
			return err
		case e.seq > t.Position.Seq || e.image != 0 || e.part != State:
		case e.deletes, e.continues && deletion != 0 && deletionBefore == 0: // only the first record of a deletion has the flag
			deletion, deletionBefore, t.mark.Time = e.seq, 0, e.time
		default:
			deletionBefore = deletion
		}
	}
	t.mark.Seq = cmp.Or(deletionBefore, t.mark.Seq)
	return nil
}

// markErased hides the keys from readers and later rounds. It drops what waits for their slots, which replicas upload again.
func (a *archiver) markErased(ctx context.Context, tasks []erasing) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := a.catalog.clone()
	waiting, err := a.Archive.waiting(ctx, next)
	if _, isUnusable := errors.AsType[*ObjectError](err); isUnusable {
		waiting = new(Bundle)
	} else if err != nil {
		return err
	}
	for _, task := range tasks {
		if hash := next.keyHash(task.Slot, task.key); !next.isErased(place{slot: task.Slot, key: task.key, line: task.mark.Line, seq: task.mark.Seq}) {
			next.Erasures[hash] = task.mark
			next.indexErasures()
		}
		waiting.Segments = slices.DeleteFunc(waiting.Segments, func(s Segment) bool { return s.Slot == task.Slot })
		waiting.Chunks = slices.DeleteFunc(waiting.Chunks, func(c Chunk) bool { return bytes.Equal(c.Key, task.key) })
	}
	if err := a.putWaiting(ctx, next, waiting); err != nil {
		return err
	}
	return a.commit(ctx, next, nil)
}

// eraseIn writes the files of a run again that have erased items.
func (a *archiver) eraseIn(ctx context.Context, r run, tasks []erasing) error {
	c := a.current()
	if c.hasFault(r.Manifest) {
		return nil
	}
	tables, err := a.Archive.tables(ctx, []run{r})
	if err != nil {
		return err
	}
	w, hasChanged := &tableWriter{archive: a.Archive, term: a.term}, false
	for _, f := range tables[0].files {
		one := []table{{a.Archive, []file{f}}}
		has, err := c.hasErased(ctx, one, tasks)
		if err == nil && has {
			hasChanged, err = true, copyItems(ctx, w, c, one)
		}
		if err = errors.Join(err, w.endFile(ctx)); err != nil {
			return err
		} else if !has {
			w.files = append(w.files, f)
		}
	}
	if !hasChanged {
		return nil
	}
	runs, err := w.finish(ctx, r)
	if err != nil {
		return err
	}
	return a.update(ctx, func(next *Catalog) { next.replaceRuns([]run{r}, runs, a.clock.read()) })
}

// hasErased reports whether a table with one file has erased items. Those of a key come first in each section.
func (c *Catalog) hasErased(ctx context.Context, one []table, tasks []erasing) (bool, error) {
	if c.hasFault(one[0].files[0].Name) {
		return false, nil
	}
	s := scanner{tables: one, cache: new(blockCache)}
	for _, task := range tasks {
		prefix := keyPrefix(task.Slot, task.key)
		for section := range 2 + byte(Alarms) {
			for it, err := range s.scanBy(ctx, span{append(slices.Clip(prefix), section), afterPrefix(prefix)}, 0) {
				if err != nil || c.isErased(placeOf(it.id)) {
					return err == nil, err
				}
				break
			}
		}
	}
	return false, nil
}

// remainsOf says where the archive may still have an erased key.
func (c *Catalog) remainsOf(task erasing) string {
	if slices.ContainsFunc(c.Lines[task.Slot], func(l Line) bool { return l.Whole }) {
		return fmt.Sprintf("the archive has slot %d only as a whole, and keeps the key until that history expires", task.Slot)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Faults)) {
		if f := c.Faults[name]; f.IsOwn && !strings.HasPrefix(name, dirCatalog) {
			return "the archive may have the key in an object that it cannot rewrite: " + f.Text
		}
	}
	return ""
}
