package dirstore

import (
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Stored is a key's directory as the store has it at one moment.
type Stored struct {
	store *keystate.Store
	slot  api.Slot
	key   []byte
	Files *keystate.Directory
	Index *Index
}

// Open returns what a store has of a key, which may be nothing. The caller closes it.
func Open(store *keystate.Store, slot api.Slot, key []byte) (*Stored, error) {
	files, err := store.Directory(slot, key)
	if err != nil {
		return nil, err
	}
	index, err := readIndex(files)
	if err != nil {
		return nil, errors.Join(err, files.Close())
	}
	return &Stored{store, slot, key, files, index}, nil
}

// OpenWith is Open for a caller that has the index already.
func OpenWith(store *keystate.Store, slot api.Slot, key []byte, known *Index) (*Stored, error) {
	files, err := store.Directory(slot, key)
	if err != nil {
		return nil, err
	}
	return &Stored{store, slot, key, files, known}, nil
}

// Exists reports whether the key has a directory.
func (s *Stored) Exists() bool { return s.Index.Version != 0 }

// Origin returns the origin of the directory.
func (s *Stored) Origin() Origin { return s.Index.origin }

// Close releases the directory.
func (s *Stored) Close() { _ = s.Files.Close() }

// WriteContent writes the bytes of a file, one page with each call.
func WriteContent(w io.Writer, files *keystate.Directory, e Entry) error {
	if e.Size == 0 {
		return nil
	}
	content, err := files.File(e.ID)
	if err != nil {
		return fmt.Errorf("cannot read the pages of %s: %v", e.Path, err) // not %w: it must not count as a file that is missing
	}
	defer content.Close()
	page := make([]byte, content.PageSize())
	for at := int64(0); at < e.Size; at += int64(len(page)) {
		number := uint32(at/int64(len(page))) + 1
		left := e.Size - at
		if err := content.ReadPage(number, page); err != nil {
			return err
		}
		if _, err := w.Write(page[:min(left, int64(len(page)))]); err != nil {
			return err
		}
	}
	return nil
}

// Deletion returns the record that deletes the directory, which exists.
func (s *Stored) Deletion() ([]byte, error) {
	ids, err := s.Files.IDs()
	commit := s.store.NewCommit(s.slot, s.key, nil)
	for i := 0; err == nil && i < len(ids); i++ {
		_, err = commit.Set(ids[i], nil)
	}
	if err != nil {
		return nil, err
	}
	return commit.Finish(s.Index.Version)
}

// PagesOf returns the stored pages of an entry, or nil. The caller calls done when it has read them.
func PagesOf(files *keystate.Directory, e Entry) (pages dbformat.Content, done func()) {
	if e.Kind.HasContent() {
		if content, err := files.File(e.ID); err == nil {
			return content, func() { _ = content.Close() }
		}
	}
	return nil, func() {}
}

var kindNames = map[Kind]string{KindPlain: "file", KindDatabase: "database", KindDirectory: "directory", KindLink: "link"}

// List returns the paths that the store has of a key's directory, in their order.
func List(store *keystate.Store, slot api.Slot, key []byte) (files []api.KeyFile, err error) {
	stored, err := store.Directory(slot, key)
	if err != nil {
		return nil, err
	}
	defer stored.Close()
	index, err := readIndex(stored)
	if err != nil {
		return nil, err
	}
	for _, name := range index.Paths() {
		e := index.Entries[name]
		files = append(files, api.KeyFile{Name: name, Kind: kindNames[e.Kind], Bytes: e.Size})
	}
	return files, nil
}

// EachPageOfImage calls do for the pages of the files in the image of a key, in their order. It leaves out deleted files.
func EachPageOfImage(image io.Reader, do func(path string, number uint32, page []byte) error) error {
	paths := make(map[keystate.FileID]string)
	return keystate.EachPage(image, func(id keystate.FileID, number uint32, page []byte) error {
		switch {
		case id == keystate.Index && number > 1: // it comes first
			x := &Index{Entries: make(map[string]Listed)}
			err := x.readPage(page)
			for _, e := range x.Entries {
				paths[e.ID] = e.Path
			}
			return err
		case paths[id] == "":
			return nil
		default:
			return do(paths[id], number, page)
		}
	})
}
