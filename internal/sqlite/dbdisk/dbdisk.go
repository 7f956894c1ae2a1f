// Package dbdisk opens, locks and removes the files of a SQLite database that other processes may have open. It takes the locks that SQLite
// takes, https://sqlite.org/lockingv3.html, and reads no pages.
//
// It works on Linux, where locks can belong to an open file instead of a process.
package dbdisk

import "errors"

// ErrBusy says that a transaction of another process is open for longer than the caller wanted to wait.
var ErrBusy = errors.New("a transaction is open")
