package keydir

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/stead-io/stead/nodesvc/keystate"
)

// The index is a file of its own. An entry stays in its page, so a change of one file changes two pages, however many files there are.
//
//	page 1   form u8 | tag u64 | last id u64 | origin, 32 bytes
//	others   entries in any order, then zeros
const pageSize = 4096

// usualEntrySize is for a guess at how many entries the pages have.
const usualEntrySize = 64

// Forms of an index. They differ only in who may use the directory.
const (
	formPlain     = 1
	formSandboxed = 2 // its files may name Config.Alias. Nodes below api.ProgramsLevel refuse it
)

// Origin is the SHA-256 of the archive from which a directory was made. It is zero once the directory has changed.
type Origin [32]byte

// head is the first page of the index.
type head struct {
	form   byte
	tag    uint64 // is random, and another one after each cut
	lastID keystate.FileID
	origin Origin
}

// index is a key's index as the store has it.
type index struct {
	head
	version uint64   // in the store; 0: the key has no directory
	pages   [][]byte // from page 2 on, without their zeros
	entries map[string]listed
	inside  map[string]int // how many entries each directory has that is not empty
	deleted *deletedList   // nil: it was not needed yet
}

// listed is an entry with its place in index.pages.
type listed struct {
	entry
	page int
}

func readIndex(stored *keystate.Directory) (*index, error) {
	x := &index{entries: make(map[string]listed), inside: make(map[string]int)}
	file, err := stored.File(keystate.Index)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	page := make([]byte, pageSize)
	if err := file.ReadPage(1, page); err != nil || page[0] != formPlain && page[0] != formSandboxed {
		return nil, errors.Join(errIndex, err)
	}
	x.version, x.entries = file.Version(), make(map[string]listed, min(FilesMax, int(file.PageCount()-1)*pageSize/usualEntrySize))
	x.head = head{page[0], binary.BigEndian.Uint64(page[1:]), keystate.FileID(binary.BigEndian.Uint64(page[9:])), Origin(page[17:])}
	for number := uint32(2); number <= file.PageCount(); number++ {
		if err := file.ReadPage(number, page); err != nil {
			return nil, err
		}
		if err := x.readPage(page); err != nil {
			return nil, err
		}
	}
	for name := range x.entries {
		parent := path.Dir(name)
		if x.inside[parent]++; parent != "." && x.entries[parent].kind != kindDirectory {
			return nil, errIndex
		}
	}
	return x, nil
}

func (x *index) readPage(page []byte) error {
	used := 0
	for raw, rest := cutField(page); len(raw) > 0; raw, rest = cutField(rest) {
		e, err := readEntry(raw)
		if err != nil {
			return err
		}
		x.entries[e.path], used = listed{e, len(x.pages)}, len(page)-len(rest)
	}
	x.pages = append(x.pages, slices.Clone(page[:used]))
	return nil
}

// paths returns all paths, each directory before what is in it.
func (x *index) paths() []string { return slices.Sorted(maps.Keys(x.entries)) }

// draft is a change of an index. It implements keystate.Changes.
type draft struct {
	head
	base    *index
	pages   map[int][]byte
	count   int // of pages with entries
	roomAt  int // earlier pages were found full
	entries map[string]listed
	deleted *deletedList // nil: it stays
}

func (x *index) newDraft(form byte, lastID keystate.FileID, origin Origin) *draft {
	return &draft{
		head: head{form, rand.Uint64(), lastID, origin}, base: x, pages: make(map[int][]byte), count: len(x.pages),
		entries: make(map[string]listed),
	}
}

func (d *draft) page(number int) []byte {
	if page, isChanged := d.pages[number]; isChanged || number >= len(d.base.pages) {
		return page
	}
	return d.base.pages[number]
}

// set adds or replaces an entry, or removes it if its kind is none. It is called once for a path.
func (d *draft) set(e entry) {
	var raw []byte
	if e.kind != kindNone {
		raw = e.append(nil)
	}
	if old, exists := d.base.entries[e.path]; exists {
		page := d.page(old.page)
		from, to := findEntry(page, e.path)
		if len(page)-(to-from)+len(raw) <= pageSize {
			d.pages[old.page], d.entries[e.path] = slices.Concat(page[:from], raw, page[to:]), listed{e, old.page}
			return
		}
		d.pages[old.page] = slices.Concat(page[:from], page[to:])
	}
	for len(d.page(d.roomAt))+len(raw) > pageSize {
		d.roomAt++
	}
	d.pages[d.roomAt], d.entries[e.path] = slices.Concat(d.page(d.roomAt), raw), listed{e, d.roomAt}
	d.count = max(d.count, d.roomAt+1)
}

// hasTooMany reports whether the change adds paths beyond FilesMax.
func (d *draft) hasTooMany() bool {
	count := len(d.base.entries)
	for name, e := range d.entries {
		_, existed := d.base.entries[name]
		if e.kind == kindNone {
			count--
		} else if !existed {
			count++
		}
	}
	return count > max(FilesMax, len(d.base.entries))
}

// check returns an error if readIndex would, after this change. No node could serve the key then.
func (d *draft) check() error {
	kindAt := func(name string) kind {
		if e, isChanged := d.entries[name]; isChanged {
			return e.kind
		}
		return d.base.entries[name].kind
	}
	names, losesDirectory := slices.Collect(maps.Keys(d.entries)), false
	for name, e := range d.entries {
		losesDirectory = losesDirectory || e.kind != kindDirectory && d.base.inside[name] > 0
	}
	if losesDirectory {
		names = slices.AppendSeq(names, maps.Keys(d.base.entries))
	}
	for _, name := range names {
		if parent := path.Dir(name); kindAt(name) != kindNone && (!isPath(name) || parent != "." && kindAt(parent) != kindDirectory) {
			return fmt.Errorf("cannot replicate %s: %w", name, errIndex)
		}
	}
	return nil
}

// findEntry returns which bytes of a page are the entry of a path. The page has it.
func findEntry(page []byte, path string) (from, to int) {
	for {
		raw, _ := cutField(page[from:])
		if name, _ := cutField(raw); string(name) == path {
			return from, from + 2 + len(raw)
		}
		from += 2 + len(raw)
	}
}

// PageSize implements keystate.Changes.
func (d *draft) PageSize() int { return pageSize }

// PageCount implements keystate.Changes.
func (d *draft) PageCount() uint32 { return uint32(1 + d.count) }

// Numbers implements keystate.Changes.
func (d *draft) Numbers() []uint32 { return numbersWithHead(maps.Keys(d.pages)) }

// numbersWithHead returns the numbers of the first page, and of some of those after it, which count from 0.
func numbersWithHead(pages iter.Seq[int]) []uint32 {
	numbers := []uint32{1}
	for _, page := range slices.Sorted(pages) {
		numbers = append(numbers, uint32(page+2))
	}
	return numbers
}

// ReadPage implements keystate.Changes.
func (d *draft) ReadPage(number uint32, dst []byte) error {
	clear(dst)
	if number > 1 {
		copy(dst, d.page(int(number-2)))
		return nil
	}
	raw := binary.BigEndian.AppendUint64(append(dst[:0], d.form), d.tag)
	copy(dst[len(binary.BigEndian.AppendUint64(raw, uint64(d.lastID))):], d.origin[:])
	return nil
}

// finish adds the change to a commit, and returns the commit's record.
func (d *draft) finish(commit *keystate.Commit) ([]byte, error) {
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
	return commit.Finish(d.base.version)
}

// accept makes the change in the index, after the store has made it.
func (d *draft) accept(version uint64) {
	x := d.base
	x.head = d.head
	x.version = version
	x.deleted = cmp.Or(d.deleted, x.deleted)
	x.pages = append(x.pages, make([][]byte, d.count-len(x.pages))...)
	for number, page := range d.pages {
		x.pages[number] = page
	}
	for name, e := range d.entries {
		parent := path.Dir(name)
		if _, existed := x.entries[name]; !existed {
			x.inside[parent]++
		}
		if x.entries[name] = e; e.kind == kindNone {
			delete(x.entries, name)
			if x.inside[parent]--; x.inside[parent] == 0 {
				delete(x.inside, parent)
			}
		}
	}
}
