package outside

import (
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A lock of a process that has ended can prevent the next start, but a user may upload a file with the same name. So a .pid or .lock file
// is left out only on proof: the start has made it, or it has the id of one of the program's processes. All others are kept, and are
// displaced if the program does not start with them.

// lineMax is how many bytes at the start of a file are searched for a process id.
const lineMax = 64

// Lock is a kept path that may be the lock of a process that has ended.
type Lock struct {
	Name string
	// IsBare says that it is no regular file, is empty, or begins with a line that has only a number.
	IsBare bool
}

// Locks returns those that were put in place for the program's start.
func (f *Files) Locks() []Lock { return f.locks }

// mayLock reports whether a directory's entry has the name of a lock. A database's own .lock files tell it of a crash.
func (dir *node) mayLock(name string) bool {
	return path.Ext(name) == ".pid" || path.Ext(name) == ".lock" && !dir.isDatabase.Load()
}

// readLock returns the process id in a path, or 0, and Lock.IsBare.
func readLock(root *safedir.Dir, name string, info fs.FileInfo) (id int, isBare bool) {
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return 0, true
	}
	start := make([]byte, lineMax)
	length, _ := root.ReadStart(name, start) // the copy deals with a file that cannot be read
	line, _, _ := strings.Cut(string(start[:length]), "\n")
	id, err := strconv.Atoi(strings.TrimSpace(line))
	return id, err == nil
}

// isOfProcess reports whether a path means nothing without the processes that run now.
func (p *pass) isOfProcess(dir *node, name string, info fs.FileInfo, m mark) bool {
	database, suffix := dirstore.SplitBeside(name)
	isIndex := suffix == "-shm" && info.Mode().IsRegular()
	if !isIndex && !dir.mayLock(name) {
		return false
	}
	n, stamp := p.tree.nodes[name], filestat.StampOf(info)
	mayBeOfStart := n == nil && m&markNew == 0 // a file that has moved here may be a restored one
	var isProven bool
	switch {
	case p.files.ofProcesses[name] == stamp: // its process may have ended since
		return true
	case n != nil && (info.IsDir() || n.stamp == stamp):
		return false
	case isIndex:
		isProven = p.isSQLite(database)
	case dir.isDatabase.Load(), mayBeOfStart && !p.isLate(info):
		return true
	default:
		isProven = p.isLock(name, info, mayBeOfStart)
	}
	if isProven {
		p.files.ofProcesses[name] = stamp
	}
	return isProven
}

// isLock judges a path that has changed since the program became ready. A program may renew the lock that its start has made.
func (p *pass) isLock(name string, info fs.FileInfo, mayBeOfStart bool) bool {
	id, isBare := readLock(p.files.upper, name, info)
	bornAt := filestat.BornAt(p.files.upper, name)
	isOfStart := mayBeOfStart && bornAt != 0 && bornAt < p.files.since
	return isOfStart && isBare || id > 0 && p.files.hasProcess(id)
}

// isSQLite reports whether a file begins as a database does.
func (p *pass) isSQLite(name string) bool {
	header := make([]byte, dbformat.HeaderSize)
	_, _ = p.files.upper.ReadStart(name, header) // zeros are no header
	_, err := dbformat.PageSizeOf(header)
	return err == nil
}
