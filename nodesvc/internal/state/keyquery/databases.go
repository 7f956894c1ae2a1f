package keyquery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// mainName is the name of a key's database if the pattern has no *.
	mainName = "main"
	// filesPrefix begins the names of the databases in the directory of --files. No name from a pattern has a slash.
	filesPrefix = "files/"
	// namesListed is how many names an error lists.
	namesListed = 20
)

// errNoDatabase says that a key has no database.
var errNoDatabase = errors.New("the key has no SQLite database")

// Databases finds the databases of keys in the store.
type Databases struct {
	Store *keystate.Store
	// Pattern is that of --sqlite. Nil: all databases are in the directories of keys.
	Pattern *dbpath.Pattern
}

// keys returns the keys of a slot that have databases or directories, in order.
func (d Databases) keys(slot api.Slot) (keys []string, err error) {
	for name, err := range d.Store.Names(slot) {
		if err != nil {
			return nil, err
		}
		if !releasecall.IsPieceKey(name.Key) {
			keys = append(keys, string(name.Key))
		}
	}
	withDirectory, err := d.Store.DirectoryKeys(slot)
	for _, key := range withDirectory {
		keys = append(keys, string(key))
	}
	slices.Sort(keys)
	return slices.Compact(keys), err
}

// open returns the database of a key that has a name, or its only one if name is empty.
func (d Databases) open(slot api.Slot, key []byte, name string) (_ *snapshot, err error) {
	files, err := d.Store.Files(slot, key)
	if err != nil {
		return nil, err
	}
	directory, err := dirstore.Open(d.Store, slot, key)
	if err != nil {
		return nil, err
	}
	found := keyDatabases{d, keystate.Name{Slot: slot, Key: key}, files, directory}
	s := &snapshot{directory: directory}
	if s.pages, s.size, err = found.choose(name); err != nil {
		directory.Close()
		return nil, err
	}
	return s, nil
}

// keyDatabases are the databases of one key.
type keyDatabases struct {
	Databases
	key       keystate.Name // without a File
	files     []string      // those that match the pattern
	directory *dirstore.Stored
}

func (k keyDatabases) choose(name string) (*keystate.Database, int64, error) {
	if name != "" {
		if pages, size, err := k.named(name); !errors.Is(err, fs.ErrNotExist) {
			return pages, size, err
		}
	}
	names, err := k.names()
	switch {
	case err != nil:
		return nil, 0, err
	case len(names) == 0:
		return nil, 0, errNoDatabase
	case name != "":
		return nil, 0, api.NewProblem(api.CodeQueryFailed, "the key has no database %q, only %s", name, list(names))
	case len(names) > 1:
		return nil, 0, api.NewProblem(api.CodeQueryFailed, "the key has %d databases: %s", len(names), list(names)).WithNext("choose one with --database")
	}
	pages, size, err := k.named(names[0])
	if errors.Is(err, fs.ErrNotExist) {
		err = errNoDatabase // since a moment ago
	}
	return pages, size, err
}

func (k keyDatabases) names() (names []string, err error) {
	for _, file := range k.files {
		names = append(names, k.nameOf(file))
	}
	paths, err := k.directory.Databases()
	for _, path := range paths {
		names = append(names, k.directoryPrefix()+path)
	}
	return names, err
}

// nameOf returns the name of a database that matches the pattern: that of its file, unless that is the only one that a key can have.
func (k keyDatabases) nameOf(file string) string {
	if file == "" || k.Pattern == nil {
		return mainName
	}
	if path, err := k.Pattern.Path(k.key.Slot, k.key.Key, file); err == nil && k.Pattern.HasFiles() {
		return filepath.Base(path)
	}
	return file
}

func (k keyDatabases) directoryPrefix() string {
	if k.Pattern == nil {
		return ""
	}
	return filesPrefix
}

// named opens a database. In the place of a file's name it also takes what stands for the * of the pattern.
func (k keyDatabases) named(name string) (*keystate.Database, int64, error) {
	at := slices.IndexFunc(k.files, func(file string) bool { return k.nameOf(file) == name })
	if at < 0 {
		at = slices.Index(k.files, name)
	}
	if at >= 0 {
		k.key.File = k.files[at]
		pages, err := k.Store.Database(k.key)
		if err != nil {
			return nil, 0, err
		}
		return pages, int64(pages.PageCount()) * int64(pages.PageSize()), nil
	}
	path, isInDirectory := strings.CutPrefix(name, k.directoryPrefix())
	if !isInDirectory {
		return nil, 0, fs.ErrNotExist
	}
	pages, size, err := k.directory.Database(path)
	if errors.Is(err, dirstore.ErrUnsettled) {
		err = api.NewProblem(api.CodeQueryFailed, "cannot read %q: %v", name, err).WithNext("have the key's program open the database")
	}
	return pages, size, err
}

func list(names []string) string {
	var quoted []string
	for _, name := range names[:min(len(names), namesListed)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if len(names) > namesListed {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-namesListed))
	}
	return strings.Join(quoted, ", ")
}

// snapshot is a database at one moment, as a file would have it.
type snapshot struct {
	directory *dirstore.Stored
	pages     *keystate.Database
	size      int64
}

// ReadAt implements io.ReaderAt. The pages of the store may have another size than those of the database.
func (s *snapshot) ReadAt(dst []byte, offset int64) (n int, err error) {
	size := s.pages.PageSize()
	for n < len(dst) && err == nil {
		at, rest := offset+int64(n), dst[n:]
		number, skip := uint32(at/int64(size))+1, int(at%int64(size))
		switch {
		case at >= s.size:
			err = io.EOF
		case skip == 0 && len(rest) >= size:
			if err = s.pages.ReadPage(number, rest[:size]); err == nil {
				n += size
			}
		default:
			page := make([]byte, size)
			if err = s.pages.ReadPage(number, page); err == nil {
				n += copy(rest, page[skip:])
			}
		}
	}
	return n, err
}

// close also works on nil.
func (s *snapshot) close() {
	if s != nil {
		_ = s.pages.Close() // each read has returned its error
		s.directory.Close()
	}
}
