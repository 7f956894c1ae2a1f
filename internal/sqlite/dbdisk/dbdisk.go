// Package dbdisk opens, locks and removes the files of a SQLite database that other processes may have open. It takes the locks that SQLite
// takes, https://sqlite.org/lockingv3.html, and reads no pages.
//
// It works on Linux, where locks can belong to an open file instead of a process.
package dbdisk

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
)

// ErrBusy says that a transaction of another process is open for longer than the caller wanted to wait.
var ErrBusy = errors.New("a transaction is open")

// IsUnreadable reports whether the disk has failed for a file of the database at a path.
func IsUnreadable(err error, path string) bool {
	failure, isOfFile := errors.AsType[*fs.PathError](err)
	return isOfFile && failure.Err == syscall.EIO && strings.HasPrefix(failure.Path, path)
}
