// Package dbformat has what both the nodes and the command know of a SQLite database's file: its header, its pages as a Content, and
// their digest. It follows https://sqlite.org/fileformat2.html, uses no SQLite library, and takes no locks.
package dbformat

import (
	"errors"
	"fmt"
)

var (
	// ErrChanged says that the database has changed while it was read: the caller calls Changes again.
	ErrChanged = errors.New("the database has changed while it was read; read its changes again")
	// ErrUnsupported is wrapped by errors that name the cause and the way out.
	ErrUnsupported = errors.New("cannot follow this database")
	// ErrDamaged says that a file does not have SQLite's format.
	ErrDamaged = errors.New("the file does not read as SQLite's")
	// ErrEncrypted is the ErrDamaged of a file that does not even begin like a database.
	ErrEncrypted = fmt.Errorf("%w: it is no SQLite database, or an encrypted one; encrypt the disk instead", ErrDamaged)
)

// Content is a database as it should be. Pages have numbers from 1.
type Content interface {
	PageSize() int
	PageCount() uint32
	ReadPage(number uint32, dst []byte) error // len(dst) == PageSize()
}

// SizeOf returns the bytes of a database.
func SizeOf(content Content) int64 { return int64(content.PageSize()) * int64(content.PageCount()) }
