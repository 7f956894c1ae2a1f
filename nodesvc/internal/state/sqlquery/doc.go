// Package sqlquery runs an operator's SQL statement on a database that it gets as an io.ReaderAt. It is the only package of a node that
// has SQLite's library. It knows nothing of keys or of the store.
//
// SQLite runs in a helper process, which is the sidecar's own binary: one call of an SQL function can take hours and cannot be
// interrupted, and a damaged database can make C code crash. The sidecar only kills that process. The helper asks for the bytes that it
// needs over a pipe, and opens no database, journal or temporary file (vfs.go). The invariants:
//
//   - Nothing that a statement or a database contains can change the database: the pipe has no message for it.
//   - A result is whole, or it is an error.
package sqlquery
