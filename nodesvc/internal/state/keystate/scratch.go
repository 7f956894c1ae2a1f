package keystate

import (
	"errors"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

var _ nodesvc.Replayer = (*Store)(nil)

// errUnfit says that a record does not continue the state of a scratch store.
var errUnfit = errors.New("it does not follow from the records and the image before it")

// OpenScratch implements nodesvc.Replayer.
func (s *Store) OpenScratch(dir string) (nodesvc.Scratch, error) {
	scratch, err := OpenScratch(dir)
	if err != nil {
		return nil, err
	}
	return scratch, nil
}

// OpenScratch opens a store that replays the records of single keys. With an empty dir it is in memory.
//
// Versions count the changes of a whole slot, so they differ from those of the live store. The scratch store therefore takes each record
// to be made for the version that it has. That is right because Stamped lets no stale record into a log. A record that is stale in any
// other way fails the store.
func OpenScratch(dir string) (*Store, error) {
	s, err := open(slotstore.Config{Dir: dir, Memory: dir == "", Scratch: true, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		s.isScratch = true
	}
	return s, err
}

// rebase gives a record the versions of this store.
func (s *Store) rebase(slot api.Slot, r *record) error {
	for i := range r.files {
		if err := s.rebase(slot, &r.files[i]); err != nil {
			return err
		}
	}
	if !r.kind.hasBase() {
		return nil
	}
	d, err := readDescription(s.Slot(slot), Name{Key: r.key, File: string(r.file)})
	if err != nil {
		return err
	}
	if (r.base == 0) != (d.version == 0) {
		return s.Fail("replay a record", errUnfit)
	}
	r.base = d.version
	return nil
}

// hasBase reports whether records of the kind are made for a version of one database.
func (k recordKind) hasBase() bool {
	return k == databaseChanged || k == changePart || k == changeComplete || k == databaseDeleted
}

// staleCheck finds the records of one update that would be stale, before they are appended. Their key is locked.
type staleCheck struct {
	stored slotstore.Reader
	staged map[string]database // by file: as it will be after the parts that were checked, which may not be applied yet
}

// check returns ErrStale if Apply would, or if it would leave out a file of a commit.
func (c *staleCheck) check(raw []byte) error {
	if kind := recordKind(raw[1]); !kind.hasBase() && kind != filesCommitted {
		return nil
	}
	r, err := readRecord(raw)
	if err != nil {
		return err
	} else if r.kind != filesCommitted {
		return c.checkFile(r)
	}
	for _, file := range r.files {
		if err := c.checkFile(file); err != nil {
			return err
		}
	}
	return nil
}

func (c *staleCheck) checkFile(r record) (err error) {
	d, isStaged := c.staged[string(r.file)]
	if !isStaged {
		if d, err = readDescription(c.stored, Name{Key: r.key, File: string(r.file)}); err != nil {
			return err
		}
		d.staged = staged{} // an image of the key lacks the parts of earlier updates, so no record may continue them
	}
	if d.isStale(r) {
		return ErrStale
	}
	if r.kind == changePart {
		if c.staged == nil {
			c.staged = make(map[string]database)
		}
		d.staged = staged{pageSize: r.pageSize, pageCount: r.pageCount, parts: r.part + 1}
		c.staged[string(r.file)] = d
	}
	return nil
}
