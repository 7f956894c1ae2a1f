package keydir

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// ErrUnsettled says that a file may lack transactions, or have a part of one.
var ErrUnsettled = errors.New("it has a log or journal beside it that SQLite has not applied")

// OpenStored is Host.Stored for a caller that has only the store.
func OpenStored(store *keystate.Store, slot api.Slot, key []byte) (*Stored, error) {
	return (&Host{config: Config{Store: store}}).Stored(slot, key)
}

// Databases returns the paths of the files that are SQLite databases, in order. Unlike a cut, it also counts those that only have the
// header of one, because they were imported or uploaded, or are written without a journal.
func (s *Stored) Databases() (paths []string, err error) {
	for _, name := range s.index.paths() {
		isDatabase, err := s.isDatabase(s.index.entries[name].entry)
		if err != nil {
			return nil, err
		}
		if isDatabase {
			paths = append(paths, name)
		}
	}
	return paths, nil
}

func (s *Stored) isDatabase(e entry) (bool, error) {
	if !e.kind.hasContent() || e.size == 0 || e.size%keystate.PageSizeMin != 0 {
		return false, nil
	}
	if e.kind == kindDatabase {
		return true, nil
	}
	page, err := s.firstPage(e)
	if err != nil {
		return false, err
	}
	_, err = dbfile.PageSizeOf(page[:dbfile.HeaderSize])
	return err == nil, nil
}

func (s *Stored) firstPage(e entry) ([]byte, error) {
	content, err := s.content(e)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	page := make([]byte, content.PageSize())
	return page, content.ReadPage(1, page)
}

func (s *Stored) content(e entry) (*keystate.Database, error) {
	content, err := s.files.File(e.id)
	if err != nil {
		return nil, fmt.Errorf("cannot read the pages of %s: %v", e.path, err) // not %w: it must not count as a file that is missing
	}
	return content, nil
}

// Database returns the pages of one of Databases, and its size in bytes. The caller closes them before the Stored. The error may be
// fs.ErrNotExist or ErrUnsettled.
func (s *Stored) Database(path string) (pages *keystate.Database, size int64, err error) {
	e := s.index.entries[path].entry
	if isDatabase, err := s.isDatabase(e); err != nil {
		return nil, 0, err
	} else if !isDatabase {
		return nil, 0, fs.ErrNotExist
	}
	for _, suffix := range []string{"-wal", "-journal"} {
		beside := s.index.entries[path+suffix].entry
		if e.kind == kindDatabase || beside.size == 0 {
			continue
		}
		if page, err := s.firstPage(beside); err != nil {
			return nil, 0, err
		} else if page[0] != 0 { // a journal that is not in use begins with zeros
			return nil, 0, ErrUnsettled
		}
	}
	pages, err = s.content(e)
	return pages, e.size, err
}
