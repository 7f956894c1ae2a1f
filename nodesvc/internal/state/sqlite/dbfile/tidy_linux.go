package dbfile

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Tidy leaves the database as one file, as SQLite's last connection does, unless a connection has it open. Nothing is lost by it. If
// nothing has changed since the last Accept, Mark is that of the files afterwards.
func (f *File) Tidy() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	if err := errors.Join(f.tidy(), f.follower.follow()); err != nil && !errors.Is(err, dbformat.ErrChanged) { // a connection is at work
		return fmt.Errorf("cannot copy the log of %s back: %w", f.name, err)
	}
	return nil
}

func (f *File) tidy() error {
	if !hasBesides(f.path) || f.IsOpenElsewhere() || f.replaced() || f.locks.lockAlone() != nil {
		return nil
	}
	f.locks.hold = holdAlone
	f.activity.mute(true)
	defer f.locks.unlock()
	s, err := f.follower.newest()
	defer s.close()
	if err != nil || f.pending.damage != nil || s.pageCount == 0 {
		return err
	}
	if s.journal != nil { // SQLite will roll it back: without a connection, the transaction cannot commit any more
		events := f.activity.read()
		if s.journal.Super == "" && f.follower.looked.file == f.accepted.Stamp && max(events.write, events.journal, events.foreign) <= f.accepted.moment {
			f.pending = pending{}
		}
		return nil
	}
	if err := s.flatten(); err != nil {
		return err
	}
	if s.log != nil {
		if err := f.db.Sync(); err != nil {
			return err
		}
	}
	return errors.Join(dbdisk.RemoveBesides(f.path), f.follower.resume())
}

// EmptyLog copies the log into the database and cuts it to 0 bytes, also while connections are open. Then neither has an earlier version
// of a page. Nothing is lost by it. The caller has called Lock. The error is ErrBusy while a connection reads.
func (f *File) EmptyLog() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	if err := f.emptyLog(); err != nil {
		return fmt.Errorf("cannot copy the log of %s back: %w", f.name, err)
	}
	return nil
}

func (f *File) emptyLog() error {
	if f.locks.hold == holdWriters {
		return dbdisk.ErrBusy
	}
	s, err := f.follower.newest()
	defer s.close()
	if err != nil || f.pending.damage != nil {
		return errors.Join(err, f.pending.damage)
	}
	if s.journal != nil || s.pageCount == 0 { // SQLite decides what becomes of an interrupted transaction
		return dbdisk.ErrBusy
	}
	if err := s.flatten(); err != nil {
		return err
	}
	if err := f.db.Sync(); err != nil {
		return err
	}
	return errors.Join(f.logs.discard(f.locks.hold), f.follower.resume())
}

func hasBesides(path string) bool {
	return slices.ContainsFunc(dbpath.Suffixes[:], func(suffix string) bool {
		if suffix == "" {
			return false
		}
		_, err := os.Lstat(path + suffix)
		return err == nil
	})
}

// flatten copies the pages of the log or the journal into the database. The caller has locked everyone out.
func (s *snapshot) flatten() error {
	if s.log == nil && s.journal == nil {
		return nil
	}
	numbers := slices.Collect(maps.Keys(s.newest))
	if s.journal != nil {
		numbers = slices.Collect(maps.Keys(s.journal.Pages))
	}
	numbers = slices.DeleteFunc(numbers, func(number uint32) bool { return number > s.pageCount })
	slices.Sort(numbers)
	if err := pageio.Write(s.file.db, s, slices.Values(numbers)); err != nil {
		return err
	}
	return truncate(s.file.db, dbformat.SizeOf(s))
}
