package split

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

// binaryCollation is the collation under which only the same bytes are equal.
const binaryCollation = "BINARY"

var errNoKey = errors.New("it has no key")

// databaseOf returns the database for the key in a column of a result.
func (s *splitter) databaseOf(row *sqlconn.Statement, column int) (string, error) {
	kind := row.Type(column)
	key := row.Text(column)
	switch {
	case len(key) == 0:
		return "", errNoKey
	case kind == sqlconn.Real:
		return "", fmt.Errorf("its key is the real number %s, which requests can spell in several ways", key)
	case kind == sqlconn.Blob && (!utf8.Valid(key) || bytes.ContainsFunc(key, unicode.IsControl)):
		return "", fmt.Errorf("its key is the blob x'%.32x', which requests can spell in several ways", key)
	}
	return s.DatabaseOf(key)
}

// spellings has a temporary table for each collation, with the keys of all columns and sources that have the collation.
type spellings map[string]*sqlconn.Conn

// add adds the keys of a table. It refuses a key that the column's collation makes equal to another one: a query that found both rows
// would find only one after the split.
func (s spellings) add(ctx context.Context, source *sqlconn.Conn, t *table) error {
	if t.key == nil || t.collation == binaryCollation {
		return nil
	}
	known, err := s.open(ctx, t.collation)
	if err != nil {
		return fmt.Errorf("cannot compare the keys in %s.%s: %w", t.name, t.key.name, err)
	}
	insert, err := known.Prepare("INSERT INTO keys VALUES (?1) ON CONFLICT DO UPDATE SET key = key WHERE key <> ?1 COLLATE BINARY RETURNING key")
	if err != nil {
		return err
	}
	defer insert.Close()
	return source.Each(fmt.Sprintf("SELECT DISTINCT %s COLLATE BINARY FROM %s", t.keySQL("c"), t.as("c")), func(row *sqlconn.Statement) error {
		key := string(row.Text(0))
		return insert.Run(sqlconn.TextRow(key), func(stored *sqlconn.Statement) error {
			if other := string(stored.Text(0)); other != key {
				return fmt.Errorf("%s.%s has the collation %s, which makes the keys %q and %q equal, but Stead keeps them apart; "+
					"spell each key in one way, or choose another column for --by", t.name, t.key.name, t.collation, other, key)
			}
			return nil
		})
	})
}

func (s spellings) open(ctx context.Context, collation string) (*sqlconn.Conn, error) {
	if conn := s[collation]; conn != nil {
		return conn, nil
	}
	conn, err := sqlconn.Open(ctx, "")
	if err != nil {
		return nil, err
	}
	s[collation] = conn
	return conn, conn.Exec(fmt.Sprintf("CREATE TABLE keys (key TEXT COLLATE %s PRIMARY KEY) WITHOUT ROWID", quote(collation)), "BEGIN")
}

func (s spellings) close() {
	for _, conn := range s {
		conn.Close()
	}
}
