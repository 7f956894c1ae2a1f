package dirstore

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// ErrUnsettled says that a file may lack transactions, or have a part of one.
var ErrUnsettled = errors.New("it has a log or journal beside it that SQLite has not applied")

// Databases returns the paths of the files that are SQLite databases, in order. Unlike a cut, it also counts those that only have the
// header of one, because they were imported or uploaded, or are written without a journal.
func (s *Stored) Databases() (paths []string, err error) {
	for _, name := range s.Index.Paths() {
		isDatabase, err := s.isDatabase(s.Index.Entries[name].Entry)
		if err != nil {
			return nil, err
		}
		if isDatabase {
			paths = append(paths, name)
		}
	}
	return paths, nil
}

func (s *Stored) isDatabase(e Entry) (bool, error) {
	if !e.Kind.HasContent() || e.Size == 0 || e.Size%keystate.PageSizeMin != 0 {
		return false, nil
	}
	if e.Kind == KindDatabase {
		return true, nil
	}
	page, err := s.firstPage(e)
	if err != nil {
		return false, err
	}
	_, err = dbformat.PageSizeOf(page[:dbformat.HeaderSize])
	return err == nil, nil
}

func (s *Stored) firstPage(e Entry) ([]byte, error) {
	content, err := s.content(e)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	page := make([]byte, content.PageSize())
	return page, content.ReadPage(1, page)
}

func (s *Stored) content(e Entry) (*keystate.Database, error) {
	content, err := s.Files.File(e.ID)
	if err != nil {
		return nil, fmt.Errorf("cannot read the pages of %s: %v", e.Path, err) // not %w: it must not count as a file that is missing
	}
	return content, nil
}

// Database returns the pages of one of Databases, and its size in bytes. The caller closes them before the Stored. The error may be
// fs.ErrNotExist or ErrUnsettled.
func (s *Stored) Database(path string) (pages *keystate.Database, size int64, err error) {
	e := s.Index.Entries[path].Entry
	if isDatabase, err := s.isDatabase(e); err != nil {
		return nil, 0, err
	} else if !isDatabase {
		return nil, 0, fs.ErrNotExist
	}
	for _, suffix := range []string{"-wal", "-journal"} {
		beside := s.Index.Entries[path+suffix].Entry
		if e.Kind == KindDatabase || beside.Size == 0 {
			continue
		}
		if page, err := s.firstPage(beside); err != nil {
			return nil, 0, err
		} else if page[0] != 0 { // a journal that is not in use begins with zeros
			return nil, 0, ErrUnsettled
		}
	}
	pages, err = s.content(e)
	return pages, e.Size, err
}
