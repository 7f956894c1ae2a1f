package dirstore

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Draft is a change of an index. It implements keystate.Changes.
type Draft struct {
	head
	base    *Index
	pages   map[int][]byte
	count   int // of pages with entries
	roomAt  int // earlier pages were found full
	entries map[string]Listed
	deleted *deletedList // nil: it stays
}

// NewDraft begins a change, after which the index has a new tag.
func (x *Index) NewDraft(form byte, lastID keystate.FileID, origin Origin) *Draft {
	return &Draft{
		head: head{form, rand.Uint64(), lastID, origin, x.Tally, x.HasAttributes}, base: x, pages: make(map[int][]byte), count: len(x.pages),
		entries: make(map[string]Listed),
	}
}

func (d *Draft) page(number int) []byte {
	if page, isChanged := d.pages[number]; isChanged || number >= len(d.base.pages) {
		return page
	}
	return d.base.pages[number]
}

// Set adds or replaces an entry, or removes it if its kind is none. It is called once for a path.
func (d *Draft) Set(e Entry) {
	var raw []byte
	if e.Kind != KindNone {
		raw = e.append(nil)
	}
	if old, exists := d.base.Entries[e.Path]; exists {
		page := d.page(old.page)
		from, to := findEntry(page, e.Path)
		if len(page)-(to-from)+len(raw) <= PageSize {
			d.pages[old.page] = slices.Concat(page[:from], raw, page[to:])
			d.entries[e.Path] = Listed{e, old.page}
			return
		}
		d.pages[old.page] = slices.Concat(page[:from], page[to:])
	}
	for len(d.page(d.roomAt))+len(raw) > PageSize {
		d.roomAt++
	}
	d.pages[d.roomAt] = slices.Concat(d.page(d.roomAt), raw)
	d.entries[e.Path] = Listed{e, d.roomAt}
	d.count = max(d.count, d.roomAt+1)
}

// HasTooMany reports whether the change adds paths beyond FilesMax.
func (d *Draft) HasTooMany() bool {
	count := len(d.base.Entries)
	for name, e := range d.entries {
		_, existed := d.base.Entries[name]
		if e.Kind == KindNone {
			count--
		} else if !existed {
			count++
		}
	}
	return count > max(FilesMax, len(d.base.Entries))
}

// Check returns an error if readIndex would, after this change. No node could serve the key then.
func (d *Draft) Check() error {
	kindAt := func(name string) Kind {
		if e, isChanged := d.entries[name]; isChanged {
			return e.Kind
		}
		return d.base.Entries[name].Kind
	}
	names := slices.Collect(maps.Keys(d.entries))
	losesDirectory := false
	for name, e := range d.entries {
		if e.Kind != KindDirectory && d.base.Inside[name] > 0 {
			losesDirectory = true
		}
	}
	if losesDirectory {
		names = slices.AppendSeq(names, maps.Keys(d.base.Entries))
	}
	for _, name := range names {
		parent := path.Dir(name)
		hasParent := parent == "." || kindAt(parent) == KindDirectory
		isValid := isPath(name) && hasParent
		if kindAt(name) != KindNone && !isValid {
			return fmt.Errorf("cannot replicate %s: %w", name, ErrIndex)
		}
	}
	return nil
}

// findEntry returns which bytes of a page are the entry of a path. The page has it.
func findEntry(page []byte, path string) (from, to int) {
	for {
		raw, _ := CutField(page[from:])
		if name, _ := CutField(raw); string(name) == path {
			return from, from + 2 + len(raw)
		}
		from += 2 + len(raw)
	}
}

// PageSize implements keystate.Changes.
func (d *Draft) PageSize() int { return PageSize }

// PageCount implements keystate.Changes.
func (d *Draft) PageCount() uint32 { return uint32(1 + d.count) }

// Numbers implements keystate.Changes.
func (d *Draft) Numbers() []uint32 { return numbersWithHead(maps.Keys(d.pages)) }

// numbersWithHead returns the numbers of the first page, and of some of those after it, which count from 0.
func numbersWithHead(pages iter.Seq[int]) []uint32 {
	numbers := []uint32{1}
	for _, page := range slices.Sorted(pages) {
		numbers = append(numbers, uint32(page+2))
	}
	return numbers
}

// ReadPage implements keystate.Changes.
func (d *Draft) ReadPage(number uint32, dst []byte) error {
	clear(dst)
	if number > 1 {
		copy(dst, d.page(int(number-2)))
		return nil
	}
	raw := binary.BigEndian.AppendUint64(append(dst[:0], d.Form), d.Tag)
	raw = append(binary.BigEndian.AppendUint64(raw, uint64(d.LastID)), d.origin[:]...)
	raw = append(raw, d.Tally[:]...)
	if d.HasAttributes {
		dst[len(raw)] = 1
	}
	return nil
}

// Finish adds the change to a commit, and returns the commit's record.
func (d *Draft) Finish(commit *keystate.Commit) ([]byte, error) {
	if d.deleted != nil {
		var list keystate.Changes // nil deletes it
		if d.deleted.sum.count > 0 {
			list = d.deleted
		}
		if _, err := commit.Set(keystate.DeletedList, list); err != nil {
			return nil, err
		}
	}
	if _, err := commit.Set(keystate.Index, d); err != nil {
		return nil, err
	}
	return commit.Finish(d.base.Version)
}

// Accept makes the change in the index, after the store has made it.
func (d *Draft) Accept(version uint64) {
	x := d.base
	x.head = d.head
	x.Version = version
	x.deleted = cmp.Or(d.deleted, x.deleted)
	x.pages = append(x.pages, make([][]byte, d.count-len(x.pages))...)
	for number, page := range d.pages {
		x.pages[number] = page
	}
	for name, e := range d.entries {
		parent := path.Dir(name)
		if _, existed := x.Entries[name]; !existed {
			x.Inside[parent]++
		}
		x.Entries[name] = e
		if e.Kind == KindNone {
			delete(x.Entries, name)
			x.Inside[parent]--
			if x.Inside[parent] == 0 {
				delete(x.Inside, parent)
			}
		}
	}
}

// IsEmpty reports whether the draft changes no entry.
func (d *Draft) IsEmpty() bool { return len(d.entries) == 0 }
