// Package integrity checks copies of SQLite databases with SQLite itself. It is the only package of the command that has an SQLite
// library: nothing else can tell whether an index agrees with its table.
package integrity

import (
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"strings"

	_ "modernc.org/sqlite" // the driver
)

var (
	// ErrDamaged says that SQLite found a database damaged, or that it is none.
	ErrDamaged = errors.New("it is damaged")
	// ErrUnchecked says that SQLite cannot check a database, because that needs an extension of the service.
	ErrUnchecked = errors.New("it cannot be checked without the service's extensions")
)

// Recover makes a copied database one file: it applies the log, or undoes an interrupted transaction with the journal.
func Recover(path string) error {
	return with(path, func(db *sql.DB) error {
		var mode string
		if err := db.QueryRow("PRAGMA journal_mode = DELETE").Scan(&mode); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil
	})
}

// Check returns ErrDamaged with what SQLite finds wrong, or ErrUnchecked.
func Check(path string) error {
	return with(path, func(db *sql.DB) error {
		var found string
		err := db.QueryRow("PRAGMA integrity_check(1)").Scan(&found)
		switch {
		case err != nil && needsExtension(err):
			return fmt.Errorf("%w: %w", ErrUnchecked, err)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		case found != "ok":
			return fmt.Errorf("%w: %s", ErrDamaged, strings.Join(strings.Fields(found), " "))
		default:
			return nil
		}
	})
}

// needsExtension reports whether SQLite misses a collation, function, module or tokenizer.
func needsExtension(err error) bool {
	return strings.Contains(err.Error(), "no such ") || strings.Contains(err.Error(), "unknown function")
}

func with(path string, do func(*sql.DB) error) error {
	db, err := sql.Open("sqlite", (&url.URL{Scheme: "file", Path: path}).String())
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(1)
	return errors.Join(do(db), db.Close())
}
