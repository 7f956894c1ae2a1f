package keydir

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// errStoreFailed wraps no cause, because that could pass for an error of one of the key's files. The node logs it.
var errStoreFailed = errors.New("the node's store has failed")

// checkStore is called before a file is blamed for an error or a difference. A read of the store that fails, fails the store.
func (h *Host) checkStore() error {
	if h.config.Store.Err() != nil {
		return errStoreFailed
	}
	return nil
}

// Stored is a key's directory as the store has it at one moment.
type Stored struct {
	store *keystate.Store
	slot  api.Slot
	key   []byte
	files *keystate.Directory
	index *index
}

// Stored returns what the store has of a key, which may be nothing. The caller closes it.
func (h *Host) Stored(slot api.Slot, key []byte) (*Stored, error) {
	return StoredIn(h.config.Store, slot, key)
}

// StoredIn is Host.Stored for any store.
func StoredIn(store *keystate.Store, slot api.Slot, key []byte) (*Stored, error) {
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

// storedWith is StoredIn for a caller that has the index already.
func storedWith(store *keystate.Store, slot api.Slot, key []byte, known *index) (*Stored, error) {
	files, err := store.Directory(slot, key)
	if err != nil {
		return nil, err
	}
	return &Stored{store, slot, key, files, known}, nil
}

// Exists reports whether the key has a directory.
func (s *Stored) Exists() bool { return s.index.version != 0 }

// Origin returns the origin of the directory.
func (s *Stored) Origin() Origin { return s.index.origin }

// Close releases the directory.
func (s *Stored) Close() { _ = s.files.Close() }

// WriteArchive writes the directory as a tar archive, as dirtar.Write would. Absolute links become relative.
func (s *Stored) WriteArchive(w io.Writer) error {
	buffered := bufio.NewWriterSize(w, readSize)
	archive, paths := tar.NewWriter(buffered), s.index.paths()
	slices.SortFunc(paths, func(a, b string) int { return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/")) })
	for _, name := range paths {
		e := s.index.entries[name].entry
		mode := e.mode | map[kind]fs.FileMode{kindDirectory: fs.ModeDir, kindLink: fs.ModeSymlink}[e.kind]
		if below, isAbsolute := strings.CutPrefix(e.target, rootMark); isAbsolute {
			e.target, _ = filepath.Rel("/"+path.Dir(name), "/"+below) // cannot fail: both are absolute
		} else if full := path.Join(path.Dir(name), e.target); strings.HasPrefix(full, "../") { // it leaves the directory, and returns
			names := strings.Split(full, "/")
			e.target, _ = filepath.Rel("/"+path.Dir(name), "/"+path.Join(names[min(2*strings.Count(full, "../"), len(names)):]...))
		} else if e.kind == kindLink && leadsOutside("/\x01", name, func(name string) entry { return s.index.entries[name].entry }) {
			e.target = path.Clean(e.target) // earlier versions have judged it by this text
		}
		if err := archive.WriteHeader(dirtar.Header(name, mode, e.modifiedAt(), e.size, e.target)); err != nil {
			return err
		}
		if err := writeContent(archive, s.files, e); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), buffered.Flush())
}

// writeContent writes the bytes of a file, one page with each call.
func writeContent(w io.Writer, files *keystate.Directory, e entry) error {
	if e.size == 0 {
		return nil
	}
	content, err := files.File(e.id)
	if err != nil {
		return fmt.Errorf("cannot read the pages of %s: %v", e.path, err) // not %w: it must not count as a file that is missing
	}
	defer content.Close()
	page := make([]byte, content.PageSize())
	for number, left := uint32(1), e.size; left > 0; number, left = number+1, left-int64(len(page)) {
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
	ids, err := s.files.IDs()
	commit := s.store.NewCommit(s.slot, s.key, nil)
	for i := 0; err == nil && i < len(ids); i++ {
		_, err = commit.Set(ids[i], nil)
	}
	if err != nil {
		return nil, err
	}
	return commit.Finish(s.index.version)
}
