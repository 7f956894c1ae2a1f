//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/tests/tier"
)

// TestCheckStructure accepts all that SQLite writes, and finds garbage in any page of a b-tree.
func TestCheckStructure(t *testing.T) {
	tier.Long(t)
	for _, pragma := range []string{"page_size=512", "page_size=65536", "auto_vacuum=FULL", "auto_vacuum=INCREMENTAL", "encoding='UTF-16be'"} {
		path, c := newDatabase(t, "PRAGMA synchronous=OFF", "PRAGMA "+pragma)
		for _, sql := range []string{
			"CREATE TABLE keyed(k PRIMARY KEY, v) WITHOUT ROWID", "CREATE INDEX i ON t(a)", "CREATE VIEW v AS SELECT 1",
			"CREATE VIRTUAL TABLE words USING fts5(text)", "CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 1; END",
			fmt.Sprintf("CREATE TABLE %s(a)", bytes.Repeat([]byte("long"), 2000)),
			"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) INSERT INTO t SELECT randomblob(i * i % 5003) FROM n",
			"INSERT INTO keyed SELECT hex(a) || rowid, a FROM t", "INSERT INTO words SELECT hex(a) FROM t LIMIT 50", "DELETE FROM t WHERE rowid % 3 = 0",
		} {
			c.do(sql)
		}
		replica := &copyOf{}
		replica.follow(t, open(t, path))
		replica.check(t, c)
		var root int
		if _, err := fmt.Sscanf(c.do("SELECT rootpage FROM sqlite_schema WHERE name = 'keyed'"), "[[%d]]", &root); err != nil {
			t.Fatal(err)
		}
		for _, damaged := range []*copyOf{replica.clone(), {pageSize: replica.pageSize, pages: replica.pages[:len(replica.pages)-1]}} {
			if len(damaged.pages) == len(replica.pages) {
				damaged.pages[root-1] = make([]byte, replica.pageSize)
			}
			if err := btree.Check(damaged); !errors.Is(err, dbformat.ErrDamaged) {
				t.Errorf("%s: %v", pragma, err)
			}
		}
	}
}

func FuzzStructure(f *testing.F) {
	page := make([]byte, 512)
	if err := btree.Empty(512).ReadPage(1, page); err != nil {
		f.Fatal(err)
	}
	f.Add(page)
	f.Fuzz(func(t *testing.T, data []byte) {
		content := &copyOf{pageSize: 512, pages: slices.Collect(slices.Chunk(append(data, 0), 512))}
		if err := btree.Check(content); err != nil && !errors.Is(err, dbformat.ErrDamaged) {
			t.Fatal(err)
		}
	})
}
