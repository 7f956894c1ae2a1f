package ledger

import (
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/stead-io/stead/api"
)

// pageBytesMax is the size from which a page is split. Adding a change copies one page.
const pageBytesMax = 8 << 10

// Shelf has changes in the order of their IDs. The zero value is an empty shelf.
type Shelf struct {
	// Pages have the changes, each after its length. No page is empty. They are exported only for JSON.
	Pages []packed `json:"pages,omitempty"`
	// DroppedUntil is when the newest change began that is no longer kept, 0 if all are.
	DroppedUntil int64 `json:"dropped_until,omitempty"`
}

// Add adds a change. One that has run for long arrives after later ones.
func (s Shelf) Add(change Change) Shelf {
	var body, entry writer
	body.change(change)
	entry.text(string(body.data))
	if len(s.Pages) == 0 {
		s.Pages = []packed{packed(entry.data)}
		return s
	}
	i := max(0, s.pageOf(change.ID))
	before, after := s.Pages[i].cut(func(id api.ChangeID, _ int) bool { return id > change.ID })
	page := before + packed(entry.data) + after
	s.Pages = slices.Concat(s.Pages[:i], page.split(), s.Pages[i+1:])
	return s
}

// Trim drops the oldest pages until the shelf has at most so many bytes.
func (s Shelf) Trim(bytesMax int) Shelf {
	for bytes := s.Bytes(); bytes > bytesMax; s.Pages = s.Pages[1:] {
		bytes -= len(s.Pages[0])
		for _, change := range s.Pages[0].changes(nil) {
			s.DroppedUntil = max(s.DroppedUntil, change.Time)
		}
	}
	return s
}

// Bytes returns the size of the shelf.
func (s Shelf) Bytes() (bytes int) {
	for _, page := range s.Pages {
		bytes += len(page)
	}
	return bytes
}

// Oldest returns the lowest ID, 0 if the shelf is empty.
func (s Shelf) Oldest() api.ChangeID {
	if len(s.Pages) == 0 {
		return 0
	}
	return s.Pages[0].firstID()
}

// Get returns a change. ok is false if the shelf does not have it.
func (s Shelf) Get(id api.ChangeID) (change Change, ok bool) {
	i := s.pageOf(id)
	if i < 0 {
		return Change{}, false
	}
	_, rest := s.Pages[i].cut(func(other api.ChangeID, _ int) bool { return other >= id })
	if rest.firstID() != id {
		return Change{}, false
	}
	entries := reader{rest: rest}
	body := entries.entry()
	return body.change(), true
}

// Below yields the changes with lower IDs than the given one, the newest first. Each is valid until the next.
func (s Shelf) Below(id api.ChangeID) iter.Seq[*Change] {
	return func(yield func(*Change) bool) {
		var changes []Change
		for i := s.pageOf(id); i >= 0; i-- {
			changes = s.Pages[i].changes(changes[:0])
			for j := len(changes) - 1; j >= 0; j-- {
				if changes[j].ID < id && !yield(&changes[j]) {
					return
				}
			}
		}
	}
}

// pageOf returns the index of the last page that begins with the ID or a lower one, -1 if there is none.
func (s Shelf) pageOf(id api.ChangeID) int {
	return sort.Search(len(s.Pages), func(i int) bool { return s.Pages[i].firstID() > id }) - 1
}

// Check returns an error if a shelf that was decoded cannot be read.
func (s Shelf) Check() error {
	for i, page := range s.Pages {
		entries := reader{rest: page}
		for hasMore := true; hasMore; hasMore = entries.rest != "" {
			body := entries.entry()
			body.change()
			if body.isDamaged {
				return fmt.Errorf("cannot use page %d: %w", i, errDamaged)
			}
		}
	}
	return nil
}

// entry returns a reader of the next change of a page.
func (r *reader) entry() reader { return reader{rest: packed(r.text())} }

func (page packed) firstID() api.ChangeID {
	entries := reader{rest: page}
	body := entries.entry()
	return api.ChangeID(body.number())
}

// changes appends the changes of a page to a list.
func (page packed) changes(list []Change) []Change {
	for entries := (reader{rest: page}); entries.rest != ""; {
		body := entries.entry()
		list = append(list, body.change())
	}
	return list
}

// cut divides a page before the first change for whose ID and offset isAfter is true.
func (page packed) cut(isAfter func(id api.ChangeID, offset int) bool) (before, after packed) {
	for entries := (reader{rest: page}); entries.rest != ""; {
		offset := len(page) - len(entries.rest)
		body := entries.entry()
		if isAfter(api.ChangeID(body.number()), offset) {
			return page[:offset], page[offset:]
		}
	}
	return page, ""
}

// split returns the page, or its halves if it is too large.
func (page packed) split() []packed {
	if len(page) <= pageBytesMax {
		return []packed{page}
	}
	before, after := page.cut(func(_ api.ChangeID, offset int) bool { return offset >= len(page)/2 })
	if after == "" {
		return []packed{page}
	}
	// A half would keep the whole page in memory.
	return []packed{packed(strings.Clone(string(before))), packed(strings.Clone(string(after)))}
}
