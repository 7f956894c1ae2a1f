// Package sqlconn is a small binding of SQLite's C interface, for copying rows exactly. A driver of database/sql would parse dates,
// convert text between encodings, allocate each value, and could not turn triggers off. See https://sqlite.org/c3ref/funclist.html.
//
// A connection and its statements belong to one goroutine at a time.
package sqlconn

import (
	"context"
	"errors"
	"strings"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// settings suit files that are thrown away after any failure. The size of the cache is in KiB.
const settings = "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA locking_mode = EXCLUSIVE; PRAGMA cache_size = -24576; " +
	"PRAGMA ignore_check_constraints = ON; PRAGMA foreign_keys = OFF"

// wordSize is enough for a pointer or for an argument of a variadic function, in bytes.
const wordSize = 8

// Error is an error of SQLite.
type Error struct {
	code    int32 // the extended one
	message string
}

// Error returns SQLite's message.
func (e *Error) Error() string { return e.message }

// IsSameRowID reports whether an insert failed because a row has the same hidden row id.
func IsSameRowID(err error) bool { return codeOf(err) == sqlite3.SQLITE_CONSTRAINT_ROWID }

// IsConstraint reports whether an insert failed because of a constraint.
func IsConstraint(err error) bool { return codeOf(err)&0xff == sqlite3.SQLITE_CONSTRAINT }

// IsCorrupt reports whether SQLite has found a contradiction in a database.
func IsCorrupt(err error) bool { return codeOf(err)&0xff == sqlite3.SQLITE_CORRUPT }

func codeOf(err error) int32 {
	if failure, ok := errors.AsType[*Error](err); ok {
		return failure.code
	}
	return sqlite3.SQLITE_OK
}

// Conn is a connection to a scratch file. It has no journal, fires no trigger, and enforces neither checks nor foreign keys.
type Conn struct {
	tls        *libc.TLS
	db         uintptr
	mark       []byte // the byte order mark of the database's text; nil for UTF-8
	statements map[*Statement]bool
	stop       func() // ends the wait for the context
}

// Open opens or creates a database. An empty path gives a temporary one. The end of ctx interrupts the running statement.
func Open(ctx context.Context, path string) (*Conn, error) {
	c := &Conn{tls: libc.NewTLS(), statements: make(map[*Statement]bool), stop: func() {}}
	const flags = sqlite3.SQLITE_OPEN_READWRITE | sqlite3.SQLITE_OPEN_CREATE | sqlite3.SQLITE_OPEN_NOMUTEX | sqlite3.SQLITE_OPEN_EXRESCODE
	var err error
	c.db, err = c.call(func(out uintptr, texts []uintptr) int32 {
		code := sqlite3.Xsqlite3_open_v2(c.tls, texts[0], out, flags, 0)
		c.db = libc.AtomicLoadPUintptr(out) // it has the error's message
		return code
	}, path)
	if err == nil {
		err = c.configure()
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	c.interruptAfter(ctx)
	return c, nil
}

func (c *Conn) configure() error {
	arguments := c.tls.Alloc(2 * wordSize)
	defer c.tls.Free(2 * wordSize)
	code := sqlite3.Xsqlite3_db_config(c.tls, c.db, sqlite3.SQLITE_DBCONFIG_ENABLE_TRIGGER, libc.VaList(arguments, int32(0), uintptr(0)))
	if err := c.check(code); err != nil {
		return err
	}
	if err := c.Exec(strings.Split(settings, "; ")...); err != nil {
		return err
	}
	encoding, err := c.Value("PRAGMA encoding")
	c.mark = map[string][]byte{"UTF-16le": {0xff, 0xfe}, "UTF-16be": {0xfe, 0xff}}[encoding]
	return err
}

func (c *Conn) interruptAfter(ctx context.Context) {
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		tls := libc.NewTLS()
		defer tls.Close()
		sqlite3.Xsqlite3_interrupt(tls, c.db)
	})
	c.stop = func() {
		if !stop() {
			<-done
		}
	}
}

// Close closes the connection and its statements. It commits nothing.
func (c *Conn) Close() {
	c.stop()
	for statement := range c.statements {
		statement.Close()
	}
	sqlite3.Xsqlite3_close_v2(c.tls, c.db)
	c.tls.Close()
}

// Exec runs statements until one fails. Of each text, it runs only the first statement.
func (c *Conn) Exec(statements ...string) error {
	for _, sql := range statements {
		if _, err := c.Rows(sql); err != nil {
			return err
		}
	}
	return nil
}

// Each calls visit for each row of a query, whose parameters are texts.
func (c *Conn) Each(sql string, visit func(*Statement) error, parameters ...string) error {
	statement, err := c.Prepare(sql)
	if err != nil {
		return err
	}
	defer statement.Close()
	return statement.Run(TextRow(parameters...), visit)
}

// Rows returns the result of a query as texts. NULL is empty.
func (c *Conn) Rows(sql string, parameters ...string) (rows [][]string, err error) {
	err = c.Each(sql, func(s *Statement) error {
		row := make([]string, s.columns)
		for i := range row {
			row[i] = string(s.Text(i))
		}
		rows = append(rows, row)
		return nil
	}, parameters...)
	return rows, err
}

// Value returns the first value of a query's result, which is empty if there is no row.
func (c *Conn) Value(sql string, parameters ...string) (string, error) {
	rows, err := c.Rows(sql, parameters...)
	if len(rows) == 0 {
		return "", err
	}
	return rows[0][0], err
}

// Changes returns how many rows the last statement has inserted.
func (c *Conn) Changes() int64 { return sqlite3.Xsqlite3_changes64(c.tls, c.db) }

// Collation returns the name of a column's collation, in capitals.
func (c *Conn) Collation(table, column string) (string, error) {
	name, err := c.call(func(out uintptr, texts []uintptr) int32 {
		return sqlite3.Xsqlite3_table_column_metadata(c.tls, c.db, texts[0], texts[1], texts[2], 0, out, 0, 0, 0)
	}, "main", table, column)
	if err != nil {
		return "", err
	}
	return strings.ToUpper(libc.GoString(name)), nil
}

// call calls a function of SQLite that takes texts, and returns the pointer that the function has stored at out.
func (c *Conn) call(function func(out uintptr, texts []uintptr) int32, texts ...string) (uintptr, error) {
	out := c.tls.Alloc(wordSize)
	defer c.tls.Free(wordSize)
	clear(libc.GoBytes(out, wordSize))
	addresses := make([]uintptr, len(texts))
	for i, text := range texts {
		address, err := libc.CString(text)
		if err != nil {
			return 0, err
		}
		defer libc.Xfree(c.tls, address)
		addresses[i] = address
	}
	err := c.check(function(out, addresses))
	return libc.AtomicLoadPUintptr(out), err
}

func (c *Conn) check(code int32) error {
	if code == sqlite3.SQLITE_OK {
		return nil
	}
	return &Error{code, libc.GoString(sqlite3.Xsqlite3_errmsg(c.tls, c.db))}
}
