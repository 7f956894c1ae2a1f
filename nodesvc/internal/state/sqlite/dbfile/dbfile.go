// Package dbfile follows one SQLite database that other processes have open, and writes pages in place under their
// connections. It reads, writes and locks by SQLite's documented formats and uses no SQLite library:
// https://sqlite.org/fileformat2.html, https://sqlite.org/walformat.html.
//
// A File holds at most three descriptors, and no lock between calls. So SQLite behaves as it does alone: the last connection copies the
// log back and deletes it, and logs restart. A File reads without locks, and checks afterwards that nothing was overwritten meanwhile.
//
// No commit is missed, for this reason. The accepted state equals the database at a Mark: a stamp of its file, and a Position in its log.
// In WAL mode SQLite changes a database only by appending commits, and drops them from the log only after it has written them to the
// file. So the log names every changed page if the file is unwritten, if the log continues the position, if the same live index counts
// exactly the commits that were found, or if the events show that only the logs that were read can have been copied. A rollback journal
// that SQLite has deleted can name the pages too (journals_linux.go). In every other case, all pages are compared. follower.follow is that rule.
//
// A page that a log has named is a write. Others that differ are suspects. They count only if they fit into the database's structure
// (package btree), and Changes.Judge says whether a write explains them.
//
// A File has the accepted state and the pending pages. Its parts work on them, under its lock:
//
//	locks      which of SQLite's locks it has                         locks_linux.go
//	follower   how far it has looked at the files                     follow_linux.go
//	logs       the open log and its index, and how far they are read  logs_linux.go, unindexed_linux.go, dropped_linux.go, package wal
//	journals   the rollback journal that it keeps open                journals_linux.go, package journal
//	comparer   the Changes that are being read                        compare_linux.go, package pagehash
//	habits     whether a switch to WAL mode pays                      switch_linux.go
//
// It works on Linux, where locks can belong to an open file instead of a process. SQLite's own locks vanish when any
// descriptor of the file is closed in the process.
package dbfile

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

var (
	// ErrRestless is the ErrBusy of a database that has changed each time that it was read. Pausing its writers helps.
	ErrRestless = fmt.Errorf("%w, or one follows another", dbdisk.ErrBusy)
	// ErrOpen says that another process has the database open.
	ErrOpen = errors.New("another process has the database open")
	// ErrOverwritten is the ErrDamaged of a sound file that was written beside its log. It is an older copy, or has a write that had passed
	// for a checkpoint until its writer closed the file.
	ErrOverwritten = fmt.Errorf("%w: pages were written that its log has not named", dbformat.ErrDamaged)
)

// DoubtOlder is one of the doubts of Changes.Judge.
const DoubtOlder = "it may be an older copy of the database"

// Stamp is what the file system says about a database and its log. A write changes it.
type Stamp struct {
	Inode               uint64
	Size, Written       int64 // bytes; nanoseconds since 1970
	LogSize, LogWritten int64 // 0 if the log is empty or missing
}

// withoutLog returns the stamp of the database's own file.
func (s Stamp) withoutLog() Stamp { return Stamp{Inode: s.Inode, Size: s.Size, Written: s.Written} }

// Mark identifies a state of a database's files, so that a later File knows whether they have changed.
type Mark struct {
	Stamp
	Position wal.Position
	Sum      uint64 // see pagehash.Sum; 0: not all pages were read
}

// Info describes a database's file.
type Info struct {
	Mode  fs.FileMode
	Inode uint64
	Size  int64
	Names int // more than one: it has hard links
}
