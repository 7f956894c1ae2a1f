// Package integrity checks copies of SQLite databases with SQLite itself. It has an SQLite library,
// because nothing else can tell whether an index agrees with its table.
//
// A service may have functions, collations and virtual tables of its own, also under the names of SQLite's. What depends on them
// cannot be checked, and is no reason to call a database damaged. The pages and all other tables are still checked.
package integrity

import (
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

var (
	// ErrDamaged says that SQLite found a database damaged, or that it is none.
	ErrDamaged = errors.New("it is damaged")
	// ErrUnchecked says that SQLite cannot check all of a database, because that needs an extension of the service.
	ErrUnchecked = errors.New("it cannot be checked fully without the service's extensions")
)

// namesExtension matches SQLite's errors about a schema that it would accept with other functions or collations.
var namesExtension = regexp.MustCompile(`function|collation`)

// Recover makes a copied database one file: it applies the log, or undoes an interrupted transaction with the journal.
func Recover(path string) error {
	return with(path, func(db *sql.DB) error {
		_, err := db.Exec("PRAGMA writable_schema = ON; PRAGMA journal_mode = DELETE") // the first ignores errors in the schema
		return classify(err)
	})
}

// Check returns ErrDamaged with what SQLite finds wrong, or ErrUnchecked. It leaves the file as it is.
func Check(path string) error {
	return with(path, func(db *sql.DB) error {
		whole := check(db, "integrity_check(1)")
		if !errors.Is(whole, ErrDamaged) && !errors.Is(whole, ErrUnchecked) {
			return whole
		}
		tables := checkTables(db)
		if tables != nil && !errors.Is(tables, ErrUnchecked) {
			return tables
		}
		if err := checkPages(db); err != nil {
			return err
		}
		if tables != nil {
			return tables
		}
		return whole
	})
}

// finding is a line of a check's result.
type finding string

func (f finding) Error() string { return string(f) }

// check runs one of SQLite's checks.
func check(db *sql.DB, pragma string) error {
	var found string
	if err := db.QueryRow("PRAGMA " + pragma).Scan(&found); err != nil || found == "ok" {
		return classify(err)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, finding(strings.Join(strings.Fields(found), " ")))
}

// classify says what an error of SQLite means. Other errors, such as a full disk, say nothing about the database.
func classify(err error) error {
	var failure *sqlite.Error
	if !errors.As(err, &failure) {
		return err
	}
	switch code := failure.Code() & 0xff; {
	case code == sqlite3.SQLITE_ERROR && strings.Contains(err.Error(), "unsupported file format"):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	case code == sqlite3.SQLITE_ERROR, code == sqlite3.SQLITE_CORRUPT && namesExtension.MatchString(err.Error()):
		return fmt.Errorf("%w: %w", ErrUnchecked, err)
	case code == sqlite3.SQLITE_CORRUPT, code == sqlite3.SQLITE_NOTADB:
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}

func with(path string, do func(*sql.DB) error) error {
	db, err := sql.Open("sqlite", (&url.URL{Scheme: "file", Path: path}).String())
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(1)
	return errors.Join(do(db), db.Close())
}
