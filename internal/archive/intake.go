package archive

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// intake adds bundles to the lines of a catalog, and turns what continues them into items. The archiver and readers both use it, so
// they agree on what the archive has.
type intake struct {
	catalog *Catalog
	now     time.Time
	wants   func(api.Slot, []byte) bool // whether the items of a key are needed; nil: all are

	items   []item
	oldest  time.Time // of the records among them
	waiting Bundle    // what may continue a line once other bundles have arrived
}

// take takes a bundle, which must include what waited after the last one. It sorts the items.
func (in *intake) take(all *Bundle) {
	for slot, b := range all.bySlot() {
		if int(slot) < len(in.catalog.Lines) {
			in.catalog.Lines[slot] = in.takeSlot(slot, slices.Clone(in.catalog.Lines[slot]), b)
		}
	}
	slices.SortFunc(in.items, compareItems)
	in.catalog.Uploaded = latestOf(in.catalog.Uploaded, all.Uploaded)
}

func (b *Bundle) bySlot() map[api.Slot]*Bundle {
	bundles := make(map[api.Slot]*Bundle)
	of := func(slot api.Slot) *Bundle {
		if bundles[slot] == nil {
			bundles[slot] = new(Bundle)
		}
		return bundles[slot]
	}
	for _, begin := range b.Begins {
		of(begin.Slot).Begins = append(of(begin.Slot).Begins, begin)
	}
	for _, complete := range b.Completes {
		of(complete.Slot).Completes = append(of(complete.Slot).Completes, complete)
	}
	for _, segment := range b.Segments {
		of(segment.Slot).Segments = append(of(segment.Slot).Segments, segment)
	}
	for _, chunk := range b.Chunks {
		of(chunk.Slot).Chunks = append(of(chunk.Slot).Chunks, chunk)
	}
	return bundles
}

func (in *intake) takeSlot(slot api.Slot, ls lines, b *Bundle) lines {
	for _, begin := range b.Begins {
		if i, exists := slices.BinarySearchFunc(ls, begin.Line, func(l Line, id LineID) int { return l.ID.Compare(id) }); !exists {
			ls = slices.Insert(ls, i, Line{
				ID: begin.Line, Begin: begin.At, End: begin.At, Began: begin.Time, Ended: begin.Time, Reason: begin.Reason, Whole: begin.Whole,
			})
		}
	}
	slices.SortStableFunc(b.Segments, func(a, b Segment) int { return cmp.Compare(a.After.Seq, b.After.Seq) })
	for i := range ls {
		in.extend(slot, &ls[i], ls.at(i+1), b.Segments)
	}
	in.keepAhead(ls.newest(), b.Segments)
	slices.SortStableFunc(b.Chunks, func(a, b Chunk) int { return cmp.Compare(a.Number, b.Number) })
	for _, chunk := range b.Chunks {
		if !in.takeChunk(ls, chunk) && ls.mayContinue(chunk.Base, chunk.At) {
			in.waiting.Chunks = append(in.waiting.Chunks, chunk)
		}
	}
	for _, complete := range b.Completes {
		if l := ls.find(complete.Line); l != nil && l.Chunks == complete.Chunks {
			l.IsComplete, l.Completed = true, cmp.Or(l.Completed, in.now)
		} else if ls.mayContinue(complete.Line, Position{}) {
			in.waiting.Completes = append(in.waiting.Completes, complete)
		}
	}
	return ls
}

// extend adds the records that continue a line, up to where the next one begins.
func (in *intake) extend(slot api.Slot, l, next *Line, segments []Segment) {
	for _, segment := range segments {
		for _, r := range l.following(segment) {
			if l.IsBroken || next != nil && l.End.Is(next.Begin) {
				return
			}
			if l.extend(r); r.Effect != Changes {
				continue
			}
			if in.oldest.IsZero() || r.Time.Before(in.oldest) {
				in.oldest = r.Time
			}
			at := place{slot: slot, key: r.Key, line: l.ID, seq: r.Seq, part: r.Part}
			if l.Whole && r.Part == State {
				at.key = nil
			}
			in.add(envelope{place: at, time: r.Time, requests: r.Requests, continues: r.Continues, deletes: r.Deletes}, r.Data)
		}
	}
}

// keepAhead keeps the segments that the newest line lacks, and notes that there are some. l may be nil.
func (in *intake) keepAhead(l *Line, segments []Segment) {
	if l != nil && !l.lacks(l.Ahead) {
		l.Ahead, l.Stalled = Position{}, time.Time{}
	}
	for _, segment := range segments {
		if len(segment.Records) == 0 {
			continue
		}
		last := segment.Records[len(segment.Records)-1].Position
		if l != nil && !l.lacks(last) {
			continue
		}
		in.waiting.Segments = append(in.waiting.Segments, segment)
		if l != nil && cmp.Or(cmp.Compare(last.Epoch, l.Ahead.Epoch), cmp.Compare(last.Seq, l.Ahead.Seq)) > 0 {
			l.Ahead = last
		}
	}
	if l != nil && l.Ahead != (Position{}) {
		l.Stalled = cmp.Or(l.Stalled, in.now)
	}
}

// takeChunk adds a chunk to its line, unless that has it. It returns false if no line has come so far.
func (in *intake) takeChunk(ls lines, c Chunk) bool {
	isBase := c.Base != LineID{}
	for i := len(ls) - 1; i >= 0; i-- {
		l := &ls[i]
		if isBase && (l.ID != c.Base || c.Number > l.Chunks) || !l.Has(c.At) || c.Part == State && l.Whole != (len(c.Key) == 0) {
			continue
		}
		if isBase && c.Number < l.Chunks {
			return true
		} else if isBase {
			l.Chunks++
		}
		at := place{slot: c.Slot, key: c.Key, line: l.ID, seq: c.At.Seq, image: max(1, microsOf(c.Time)), part: c.Part, index: c.Index}
		in.add(envelope{place: at, time: c.Time, isLast: c.IsLast, isAbsent: c.IsAbsent, isBase: isBase}, c.Data)
		return true
	}
	return false
}

// mayContinue reports whether something can become a part of the newest line, or of a later one. It belongs to a base, or else to a position.
func (ls lines) mayContinue(base LineID, at Position) bool {
	l := ls.newest()
	if l != nil && base == (LineID{}) {
		return l.lacks(at)
	}
	return l == nil || base.Compare(l.ID) > 0 || base == l.ID && !l.IsComplete
}

func (in *intake) add(e envelope, data []byte) {
	if (in.wants == nil || in.wants(e.slot, e.key)) && !in.catalog.isErased(e.place) {
		e.size = int64(len(data))
		in.items = append(in.items, e.item(), item{e.dataID(), data})
	}
}
