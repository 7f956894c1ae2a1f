package archive

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Point is a moment in the history of a slot: the one after a record.
type Point struct {
	Line LineID
	Seq  uint64
}

// String returns the point as users see it: the id of the change that it follows.
func (p Point) String() string {
	return fmt.Sprintf("%d.%d.%d", uint64(p.Line.Epoch), p.Line.Number, p.Seq)
}

// ParsePoint reads what String has returned.
func ParsePoint(text string) (p Point, ok bool) {
	_, err := fmt.Sscanf(text, "%d.%d.%d", (*uint64)(&p.Line.Epoch), &p.Line.Number, &p.Seq)
	return p, err == nil && p.String() == text
}

// Before reports whether p is earlier than other.
func (p Point) Before(other Point) bool {
	return p.Line.Compare(other.Line) < 0 || p.Line == other.Line && p.Seq < other.Seq
}

// Change is one write of a key, which may have several records.
type Change struct {
	Before, After Point
	Part          Part
	Time          time.Time // of its last record
	Requests      []string
	Bytes         int64 // of its records
	Deletes       bool
}

// Changes yields the changes of a key, the oldest first. It leaves out those of Whole lines, and of lines without a complete base.
func (r *Reader) Changes(ctx context.Context, slot api.Slot, key []byte) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for _, l := range r.lines(slot) {
			if !l.IsComplete {
				continue
			}
			for change, err := range r.changesIn(ctx, slot, key, l.ID) {
				if !yield(change, err) || err != nil {
					return
				}
			}
		}
	}
}

func (r *Reader) changesIn(ctx context.Context, slot api.Slot, key []byte, line LineID) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		var open *Change
		for e, err := range r.envelopes(ctx, slot, key, line) {
			if err != nil {
				yield(Change{}, err)
				return
			}
			if e.image != 0 {
				continue
			}
			if open == nil || !e.continues || e.part != open.Part {
				if open != nil && !yield(*open, nil) {
					return
				}
				open = &Change{Before: Point{line, e.seq - 1}, Part: e.part}
			}
			open.add(e)
		}
		if open != nil {
			yield(*open, nil)
		}
	}
}

func (c *Change) add(e envelope) {
	c.After, c.Time, c.Bytes, c.Deletes = Point{e.line, e.seq}, e.time, c.Bytes+e.size, c.Deletes || e.deletes
	for _, request := range e.requests {
		if !slices.Contains(c.Requests, request) {
			c.Requests = append(c.Requests, request)
		}
	}
}
