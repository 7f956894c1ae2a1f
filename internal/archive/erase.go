package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// parentsMax is how many archives an erasure asks about a key.
const parentsMax = 16

// erasure says that a key's items up to a record are erased. It stays for a retention, because a bundle may arrive late.
type erasure struct {
	Line LineID    `json:"line"`
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"`
	Slot api.Slot  `json:"slot"`
	// IsUnknown says that neither the archive nor its parents have had the key.
	IsUnknown bool `json:"unknown,omitempty"`
}

// keyHash identifies a key without naming it.
func (k Key) keyHash(slot api.Slot, key []byte) string {
	return hex.EncodeToString(k.derive(keyPrefix(slot, key), "erasure", 16))
}

func (c *Catalog) erasureOf(slot api.Slot, key []byte) (e erasure, exists bool) {
	if !c.erasedSlots[slot] {
		return e, false
	}
	for _, hasher := range c.key.all() {
		if found, is := c.Erasures[hasher.keyHash(slot, key)]; is && (!exists || (Point{e.Line, e.Seq}).Before(Point{found.Line, found.Seq})) {
			e, exists = found, true
		}
	}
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
	all := a.current().withAnnexes(tasks)
	if err := a.markErased(ctx, all); err != nil {
		return false, err
	}
	if err := a.round(ctx); err != nil { // bundles that repeat old records are gone then
		return false, err
	}
	for _, r := range a.current().Runs {
		c := a.current()
		if _, err := a.rewrite(ctx, r, false, func(one []table) (bool, error) { return c.hasErased(ctx, one, all) }); err != nil {
			return false, err
		}
	}
	if err := a.sweep(ctx, 0); err != nil {
		return false, err
	}
	var erased []api.ArchiveErased
	inBucket := bucket.Remains(ctx, a.Archive.bucket)
	for _, task := range tasks {
		remains := cmp.Or(a.current().remainsOf(task), inBucket)
		erased = append(erased, api.ArchiveErased{ID: task.ID, Position: task.Position, Remains: remains, Found: !task.mark.IsUnknown})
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
	return tasks, a.findUnknown(ctx, reader, tasks)
}

// withAnnexes returns the tasks, and one for each annex of their keys. A node deletes these just before the key.
func (c *Catalog) withAnnexes(tasks []erasing) []erasing {
	if !c.Cluster.Kind.RunsPrograms() {
		return tasks
	}
	var all []erasing
	for _, task := range tasks {
		for _, task.key = range annexkey.With(task.key) {
			all = append(all, task)
		}
	}
	return all
}

// findUnknown marks the tasks whose keys neither the archive nor its parents have had. A parent that is gone or unusable has none.
func (a *archiver) findUnknown(ctx context.Context, r *Reader, tasks []erasing) error {
	isAsked := make(map[string]bool)
	for i := range tasks {
		tasks[i].mark.IsUnknown, isAsked[string(tasks[i].key)] = true, true
	}
	for age := 0; age < parentsMax && len(isAsked) > 0; age++ {
		for i, task := range tasks {
			knows, err := r.mayHaveHad(ctx, task.Slot, task.key)
			if err != nil && age == 0 {
				return err
			} else if knows {
				tasks[i].mark.IsUnknown = false
				delete(isAsked, string(task.key))
			}
		}
		parent := r.catalog.Settings.Parent
		if parent == "" || len(isAsked) == 0 {
			break
		}
		wants := func(_ api.Slot, key []byte) bool { return isAsked[string(key)] }
		var err error
		if r, err = Open(a.Archive.bucket, a.Archive.key, parent).Read(ctx, ReadOptions{Wants: wants}); err != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (r *Reader) mayHaveHad(ctx context.Context, slot api.Slot, key []byte) (bool, error) {
	earlier, wasErased := r.catalog.erasureOf(slot, key)
	if wasErased && !earlier.IsUnknown || slices.ContainsFunc(r.lines(slot), func(l Line) bool { return l.Whole }) {
		return true, nil
	}
	return r.Knows(ctx, slot, key)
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
	waiting, err := a.Archive.usableWaiting(ctx, next)
	if err != nil {
		return err
	}
	for _, task := range tasks {
		if hash := next.key.keyHash(task.Slot, task.key); !next.isErased(place{slot: task.Slot, key: task.key, line: task.mark.Line, seq: task.mark.Seq}) {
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

// hasErased reports whether a table with one file has erased items. Those of a key come first in each section.
func (c *Catalog) hasErased(ctx context.Context, one []table, tasks []erasing) (bool, error) {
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
		_, isBundle := uploaderOf(name)
		if f := c.Faults[name]; isBundle || f.IsOwn && !strings.HasPrefix(name, dirCatalog) {
			return "the archive may have the key in an object that it cannot rewrite: " + f.Text
		}
	}
	return ""
}
