package keystate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

var errPage = errors.New("a stored page does not have the size that its database says")

// readDescription returns what is stored about a database, zero if there is nothing.
func readDescription(slot slotstore.Reader, name Name) (d database, err error) {
	err = slot.Read(databaseKey(name), func(value []byte) (err error) {
		d, err = readDatabase(value)
		return err
	})
	switch {
	case errors.Is(err, slotstore.ErrAbsent):
		return database{}, nil
	case err != nil:
		return database{}, slot.Fail("read database", err)
	default:
		return d, nil
	}
}

// readPage reads a page into dst. If there is none, it has zeros.
func readPage(slot slotstore.Reader, c content, number uint32, dst []byte) error {
	err := slotstore.ErrAbsent
	if number <= c.pageCount {
		err = slot.Read(pageKey(c.id, number), func(value []byte) error { return joinPage(value, dst) })
	}
	if errors.Is(err, slotstore.ErrAbsent) {
		clear(dst)
		return nil
	}
	return err
}

// joinPage copies a stored page into dst, and applies the patches that follow it.
func joinPage(value, dst []byte) error {
	if copy(dst, value) < len(dst) {
		return errPage
	}
	patches := patchReader{rest: value[len(dst):]}
	for len(patches.rest) > 0 {
		if err := patches.apply(dst); err != nil {
			return err
		}
	}
	return nil
}

// Files returns which databases a key has, as Name.File.
func (s *Store) Files(slot api.Slot, key []byte) ([]string, error) {
	var files []string
	for name, err := range s.names(slot, keyPrefix(key)) {
		if err != nil {
			return nil, err
		}
		files = append(files, name.File)
	}
	return files, nil
}

// namesMax is how many names are read at once, so that the store need not keep old data for a caller who takes long.
const namesMax = 256

// Names yields all databases of a slot. Those of a key follow each other. A database that is made in the meantime may be missing.
func (s *Store) Names(slot api.Slot) iter.Seq2[Name, error] {
	return s.names(slot, []byte{partDatabases})
}

// Info describes a database.
type Info struct {
	Name
	// Version is another number after each change, and the same on all replicas; 0: there is no database. After a slot's state was
	// replaced, a version may stand for other content than before.
	Version uint64
	Size    int64 // bytes
}

func (d database) info(name Name) Info {
	return Info{Name: name, Version: d.version, Size: int64(d.content.pageSize) * int64(d.content.pageCount)}
}

// Info describes a database without reading its pages.
func (s *Store) Info(name Name) (Info, error) {
	d, err := readDescription(s.Slot(name.Slot), name)
	return d.info(name), err
}

// Infos is Names with more about each database.
func (s *Store) Infos(slot api.Slot) iter.Seq2[Info, error] {
	return s.infos(slot, []byte{partDatabases})
}

func (s *Store) names(slot api.Slot, prefix []byte) iter.Seq2[Name, error] {
	return func(yield func(Name, error) bool) {
		for info, err := range s.infos(slot, prefix) {
			if !yield(info.Name, err) {
				return
			}
		}
	}
}

func (s *Store) infos(slot api.Slot, prefix []byte) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for from := prefix; from != nil; {
			names, next, err := someNames(s.Slot(slot), slot, from, after(prefix))
			for _, name := range names {
				if !yield(name, nil) {
					return
				}
			}
			if err != nil {
				yield(Info{}, err)
				return
			}
			from = next
		}
	}
}

// someNames returns the databases with keys from from up to, not including, to. If there are more than namesMax, next is the key at
// which to continue.
func someNames(stored slotstore.Reader, slot api.Slot, from, to []byte) (names []Info, next []byte, err error) {
	for entry, err := range stored.Range(from, to) {
		if err != nil {
			return nil, nil, err
		}
		if len(names) == namesMax {
			return names, bytes.Clone(entry.Key), nil
		}
		d, err := readDatabase(entry.Value)
		if err != nil {
			return nil, nil, stored.Fail("read database", err)
		}
		if name, _ := readDatabaseKey(bytes.Clone(entry.Key)); d.version > 0 && !isFileName(name.File) {
			name.Slot = slot
			names = append(names, d.info(name))
		}
	}
	return names, nil, nil
}

// after returns the end of the range of keys that begin with prefix, which begins with a byte below 0xff.
func after(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return end
}

// Database is a database at one moment. Later records do not change it. Its methods can be called from several goroutines.
type Database struct {
	view    slotstore.View
	hasView bool // as its own, to be closed
	database
	pages pageReader
}

// Database returns a database as it is now. If there is none, the error is fs.ErrNotExist.
func (s *Store) Database(name Name) (*Database, error) {
	view, err := s.OpenView(name.Slot)
	if err != nil {
		return nil, err
	}
	d, err := databaseIn(view, name)
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	d.hasView = true
	return d, nil
}

func databaseIn(view slotstore.View, name Name) (*Database, error) {
	d, err := readDescription(view, name)
	if err != nil {
		return nil, err
	}
	if d.version == 0 {
		return nil, fs.ErrNotExist
	}
	return newDatabase(view, d), nil
}

func newDatabase(view slotstore.View, d database) *Database {
	content := d.content
	if d.staged.moving {
		content.pageCount = d.staged.pageCount // new pages are after the old ones
	}
	return &Database{view: view, database: d, pages: pageReader{from: view, content: content}}
}

// Version returns the database's version, see Info.
func (d *Database) Version() uint64 { return d.version }

// now returns the content that the database has, although some of its pages may be elsewhere.
func (d *Database) now() content {
	if d.staged.moving {
		return d.staged.content
	}
	return d.content
}

// PageSize returns the size of a page, in bytes.
func (d *Database) PageSize() int { return d.now().pageSize }

// PageCount returns how many pages the database has.
func (d *Database) PageCount() uint32 { return d.now().pageCount }

// ReadPage reads a page into dst, which must have the size of a page. Pages have numbers from 1.
func (d *Database) ReadPage(number uint32, dst []byte) error {
	if number == 0 || number > d.PageCount() || len(dst) != d.PageSize() {
		return fmt.Errorf("cannot read page %d of %d into %d bytes: pages have %d bytes", number, d.PageCount(), len(dst), d.PageSize())
	}
	if d.staged.moving {
		err := d.view.Read(pageKey(d.staged.id, number), func(page []byte) error {
			copy(dst, page)
			return nil
		})
		if !errors.Is(err, slotstore.ErrAbsent) {
			return err
		}
	}
	return d.pages.read(number, dst)
}

// Close releases the database.
func (d *Database) Close() error {
	if !d.hasView {
		return d.pages.close()
	}
	return errors.Join(d.pages.close(), d.view.Close())
}

func numberOfPage(key []byte) uint32 { return binary.BigEndian.Uint32(key[pageKeySize-4:]) }
func readNumber(raw []byte) uint64   { return binary.BigEndian.Uint64(raw) }
func putNumber(dst []byte, n uint64) { binary.BigEndian.PutUint64(dst, n) }
