package dirstore

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// PageSize is that of plain files, and of the index.
//
// The index is a file of its own. An entry stays in its page, so a change of one file changes two pages, however many files there are.
//
//	page 1   form u8 | tag u64 | last id u64 | origin, 32 bytes | tally, 32 bytes | has attributes u8
//	others   entries in any order, then zeros
const PageSize = 4096

// usualEntrySize is for a guess at how many entries the pages have.
const usualEntrySize = 64

// Forms of an index. They differ only in who may use the directory.
const (
	FormPlain     = 1
	FormSandboxed = 2 // its files may name localdirs.Config.Alias
	// FormImage is FormSandboxed for the volumes of an image. Its links may lead into the image, so they are text that Stead never follows or
	// changes.
	FormImage = 3
)

// Origin is the SHA-256 of the archive from which a directory was made. It is zero once the directory has changed.
type Origin [32]byte

// Tally is what package keyusage notes with each write of a key, so that the two survive together. Versions below api.TallyLevel ignore
// it, and write zeros.
type Tally [32]byte

// head is the first page of the index.
type head struct {
	Form   byte
	Tag    uint64 // is random, and another one after each cut
	LastID keystate.FileID
	origin Origin
	Tally  Tally
	// HasAttributes says that the entries have all extended attributes. Otherwise a file may have some that no cut has read.
	HasAttributes bool
}

// Index is a key's index as the store has it.
type Index struct {
	head
	Version uint64   // in the store; 0: the key has no directory
	pages   [][]byte // from page 2 on, without their zeros
	Entries map[string]Listed
	Inside  map[string]int // how many entries each directory has that is not empty
	deleted *deletedList   // nil: it was not needed yet
}

// Listed is an entry with its place in Index.pages.
type Listed struct {
	Entry
	page int
}

func readIndex(stored *keystate.Directory) (*Index, error) {
	x := &Index{Entries: make(map[string]Listed), Inside: make(map[string]int)}
	file, err := stored.File(keystate.Index)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	if x.head, err = readHead(file); err != nil {
		return nil, err
	}
	x.Version = file.Version()
	x.Entries = make(map[string]Listed, min(FilesMax, int(file.PageCount()-1)*PageSize/usualEntrySize))
	page := make([]byte, PageSize)
	for number := uint32(2); number <= file.PageCount(); number++ {
		if err := file.ReadPage(number, page); err != nil {
			return nil, err
		}
		if err := x.readPage(page); err != nil {
			return nil, err
		}
	}
	for name := range x.Entries {
		parent := path.Dir(name)
		x.Inside[parent]++
		if parent != "." && x.Entries[parent].Kind != KindDirectory {
			return nil, ErrIndex
		}
	}
	return x, nil
}

func readHead(index *keystate.Database) (head, error) {
	page := make([]byte, PageSize)
	err := index.ReadPage(1, page)
	isKnownForm := page[0] == FormPlain || page[0] == FormSandboxed || page[0] == FormImage
	if err != nil || !isKnownForm {
		return head{}, errors.Join(ErrIndex, err)
	}
	order := binary.BigEndian
	return head{page[0], order.Uint64(page[1:]), keystate.FileID(order.Uint64(page[9:])), Origin(page[17:]), Tally(page[49:]), page[81] == 1}, nil
}

// ReadTally reads only the first page of a key's index. The result is zero if the key has none.
func ReadTally(store *keystate.Store, slot api.Slot, key []byte) (Tally, error) {
	files, err := store.Directory(slot, key)
	if err != nil {
		return Tally{}, err
	}
	defer files.Close()
	file, err := files.File(keystate.Index)
	if errors.Is(err, fs.ErrNotExist) {
		return Tally{}, nil
	} else if err != nil {
		return Tally{}, err
	}
	defer file.Close()
	first, err := readHead(file)
	return first.Tally, err
}

func (x *Index) readPage(page []byte) error {
	used := 0
	for raw, rest := CutField(page); len(raw) > 0; raw, rest = CutField(rest) {
		e, err := readEntry(raw)
		if err != nil {
			return err
		}
		x.Entries[e.Path] = Listed{e, len(x.pages)}
		used = len(page) - len(rest)
	}
	x.pages = append(x.pages, slices.Clone(page[:used]))
	return nil
}

// Paths returns all paths, each directory before what is in it.
func (x *Index) Paths() []string { return slices.Sorted(maps.Keys(x.Entries)) }

// PathsByDirectory returns all paths. Those of a directory follow each other.
func (x *Index) PathsByDirectory() []string {
	inside := make(map[string][]string, len(x.Inside))
	paths := make([]string, 0, len(x.Entries)+1)
	for name := range x.Entries {
		dir, _ := path.Split(name)
		inside[dir] = append(inside[dir], name)
	}
	for _, names := range inside {
		paths = append(paths, names...)
	}
	return paths
}
