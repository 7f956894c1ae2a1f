package filestat

import (
	"io/fs"
	"slices"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// DatabaseStamp returns the stamp of a database with its log. It has no time of the last change, unlike that of a plain file.
func DatabaseStamp(root *safedir.Dir, name string) (s Stamp) {
	info, err := root.Lstat(name)
	if err != nil {
		return Stamp{} // it fits no file
	}
	s = StampOf(info)
	s.Changed = 0
	if log, err := root.Lstat(name + "-wal"); err == nil && log.Size() > 0 {
		s.LogSize = log.Size()
		s.logWrittenLast = StampOf(log).Written
	}
	return s
}

// StampOfDatabase converts a stamp of package dbfile.
func StampOfDatabase(s dbfile.Stamp) Stamp {
	return Stamp{Inode: s.Inode, Size: s.Size, Written: s.Written, LogSize: s.LogSize, logWrittenLast: s.LogWritten}
}

// OfDatabase is the reverse of StampOfDatabase.
func (s Stamp) OfDatabase() dbfile.Stamp {
	return dbfile.Stamp{Inode: s.Inode, Size: s.Size, Written: s.Written, LogSize: s.LogSize, LogWritten: s.logWrittenLast}
}

// IsAlone reports whether a database is one file.
func IsAlone(root *safedir.Dir, name string) bool {
	return !slices.ContainsFunc(dbpath.Suffixes[:], func(suffix string) bool {
		if suffix == "" {
			return false
		}
		_, err := root.Lstat(name + suffix)
		return err == nil
	})
}

// StampFor returns the stamp that is kept for a path.
func StampFor(root *safedir.Dir, e dirstore.Entry, info fs.FileInfo) Stamp {
	switch e.Kind {
	case dirstore.KindPlain:
		return StampOf(info)
	case dirstore.KindDatabase:
		return DatabaseStamp(root, e.Path)
	default:
		return Stamp{}
	}
}
