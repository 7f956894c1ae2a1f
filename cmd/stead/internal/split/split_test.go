package split

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/split/sqlconn"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// query runs statements, each on its own line, and returns the rows of all: values apart by commas, rows by spaces.
func query(t *testing.T, path, script string) string {
	t.Helper()
	conn, err := sqlconn.Open(t.Context(), path)
	must(t, err)
	defer conn.Close()
	var lines []string
	for sql := range strings.Lines(strings.TrimSpace(script)) {
		rows, err := conn.Rows(sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		for _, row := range rows {
			lines = append(lines, strings.Join(row, ","))
		}
	}
	return strings.Join(lines, " ")
}

// configOf makes a source of each script. flags is such as "by t.k; copy u". Each key has its own database.
func configOf(t *testing.T, flags string, scripts ...string) Config {
	t.Helper()
	config := Config{Dir: t.TempDir(), DatabaseOf: func(key []byte) (string, error) { return string(key), nil }}
	for flag := range strings.SplitSeq(flags, "; ") {
		name, value, _ := strings.Cut(flag, " ")
		list := map[string]*[]string{"by": &config.By, "copy": &config.Copy, "follow": &config.Follow}[name]
		*list = append(*list, value)
	}
	for i, script := range scripts {
		source := Source{fmt.Sprint("file", i), filepath.Join(config.Dir, fmt.Sprint("source", i))}
		query(t, source.Path, script)
		config.Sources = append(config.Sources, source)
	}
	return config
}

// queryAll returns the result of a query in each database.
func queryAll(t *testing.T, result Result, sql string) string {
	t.Helper()
	var parts []string
	for _, d := range result.Databases {
		if found := query(t, d.Path, "PRAGMA integrity_check"); found != "ok" {
			t.Errorf("%s: %s", d.Name, found)
		}
		parts = append(parts, d.Name+": "+query(t, d.Path, sql))
	}
	return strings.Join(parts, "; ")
}

const tenants = `CREATE TABLE tenants (id INTEGER PRIMARY KEY AUTOINCREMENT, name)
	INSERT INTO tenants VALUES (1, 'a'), (2, 'b')
`

func TestWhatSurvives(t *testing.T) {
	f := func(flags, script, sql, want string) {
		t.Helper()
		result, err := Run(t.Context(), configOf(t, flags, script))
		if got := queryAll(t, result, sql); err != nil || got != want {
			t.Errorf("%s\ngot  %s, %v\nwant %s", script, got, err, want)
		}
	}
	f("by t.k", `CREATE TABLE t (k, v DATETIME)
		INSERT INTO t (rowid, k, v) VALUES (-5, 42, '2020-01-01T00:00:00Z'), (7, '42', x''), (9, CAST('42' AS BLOB), ''), (8, 'x', 0.1), (10, 'x', NULL)`,
		"SELECT rowid, typeof(k), quote(v) FROM t", "42: -5,integer,'2020-01-01T00:00:00Z' 7,text,X'' 9,blob,''; x: 8,text,0.1 10,text,NULL")
	f(`by "a.b"."c ""d"`, `CREATE TABLE "a.b" ("c ""d" TEXT, rowid INT, n INT, PRIMARY KEY (n, rowid)) WITHOUT ROWID, STRICT
		INSERT INTO "a.b" VALUES ('x', 1, 2)`, `SELECT * FROM "a.b"`, "x: x,1,2")
	f("by T.K", `CREATE TABLE t (k, rowid, n CHECK (n > 0), s AS (n * 2) STORED, v AS (n + 1))
		INSERT INTO t (_rowid_, k, rowid, n) VALUES (4, 'x', 'r', -1)`, "SELECT _rowid_, * FROM t", "x: 4,x,r,-1,-2,0")
	f("by tenants.id", tenants+`INSERT INTO tenants VALUES (90, 'gone')
		DELETE FROM tenants WHERE id = 90
		CREATE TRIGGER doubles AFTER INSERT ON tenants BEGIN UPDATE tenants SET name = name || name; END
		CREATE VIEW names AS SELECT name FROM tenants
		CREATE INDEX lengths ON tenants (length(name)) WHERE id > 1`,
		"SELECT * FROM sqlite_sequence\nSELECT * FROM names\nSELECT name FROM sqlite_schema WHERE type <> 'table'",
		"1: tenants,90 a doubles names lengths; 2: tenants,90 b doubles names lengths")
	for _, encoding := range []string{"UTF-16le", "UTF-16be"} {
		f("by t.k", "PRAGMA encoding = '"+encoding+`'
			PRAGMA page_size = 512
			PRAGMA auto_vacuum = 2
			PRAGMA user_version = -7
			PRAGMA application_id = 9
			CREATE TABLE t (k, v)
			INSERT INTO t VALUES ('é', CAST(x'fffefeff00d8d800' AS TEXT))`,
			"SELECT hex(v) FROM t\nPRAGMA encoding\nPRAGMA page_size\nPRAGMA auto_vacuum\nPRAGMA user_version\nPRAGMA application_id",
			"é: FFFEFEFF00D8D800 "+encoding+" 512 2 -7 9")
	}
	f("by tenants.id; copy plans",
		tenants+`CREATE TABLE notes (id TEXT PRIMARY KEY COLLATE NOCASE, plan REFERENCES plans, up REFERENCES notes, t REFERENCES tenants)
		CREATE TABLE plans (id INTEGER PRIMARY KEY)
		CREATE TABLE tags (note REFERENCES NOTES (id), tag, PRIMARY KEY (note, tag)) WITHOUT ROWID
		INSERT INTO plans VALUES (5)
		INSERT INTO notes VALUES ('low', 5, 'mid', NULL), ('mid', 5, 'top', NULL), ('top', 5, NULL, '1'), ('other', 5, NULL, 2)
		INSERT INTO tags VALUES ('LOW', 'x'), ('other', 'y')`,
		"SELECT id FROM notes ORDER BY rowid\nSELECT tag FROM tags\nSELECT * FROM plans", "1: low mid top x 5; 2: other y 5")
	f("by tenants.id; follow own.rowid=tenants.id; follow boxes.id=tenants.id", tenants+`CREATE VIRTUAL TABLE own USING fts5 (body, tokenize = porter)
		INSERT INTO own (rowid, body) VALUES (1, 'running'), (2, 'runs')
		INSERT INTO own (own, rank) VALUES ('rank', 'bm25(2.0)')
		CREATE VIRTUAL TABLE "search using" USING FTS5 (name, /* content='' */ content = 'tenants', content_rowid = id)
		INSERT INTO "search using" ("search using") VALUES ('rebuild')
		CREATE VIRTUAL TABLE words USING fts5vocab ('search using', row)
		CREATE VIRTUAL TABLE boxes USING rtree (id, low, high)
		INSERT INTO boxes VALUES (2, 0.1, 5.3)`,
		"SELECT rowid FROM own ('run')\nSELECT term FROM words\nSELECT v FROM own_config WHERE k = 'rank'\nSELECT id FROM boxes WHERE high > 5",
		"1: 1 a bm25(2.0); 2: 2 b bm25(2.0) 2")
}

func TestRefusals(t *testing.T) {
	f := func(flags, script, want string, more ...string) {
		t.Helper()
		if _, err := Run(t.Context(), configOf(t, flags, append([]string{script}, more...)...)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot  %v\nwant %s", script, err, want)
		}
	}
	notes := tenants + "CREATE TABLE notes (id INTEGER PRIMARY KEY, tenant REFERENCES tenants, other REFERENCES tenants)\nINSERT INTO notes VALUES "
	f("by tenant.id", tenants, "there is no table tenant; the tables are: tenants")
	f("by tenants.key", tenants, "its columns are: id, name")
	f("by tenants", tenants, "the form is TABLE.COLUMN")
	f("by tenants.id; by tenants.name", tenants, "split by id already")
	f("by tenants.id; copy tenants", tenants, "also has --by")
	f("by notes.tenant", notes+"(1, 1, 1)", "add --by tenants.id, or --copy tenants")
	f("by tenants.id", notes+"(1, 1, 1), (7, NULL, NULL)", "the row with id = 7: it has no key")
	f("by tenants.id", notes+"(7, 3, NULL)", "the row with id = 7: it has no key")
	f("by tenants.id", notes+"(7, 1, 2)", `notes(other) to tenants would cross databases: the row with id = 7 has the key "1"`)
	f("by tenants.name; by notes.tenant", notes+"(7, 1, NULL)", "--copy tenants")
	f("by tenants.id; copy notes", notes+"(7, 1, NULL)", "use --by for notes instead of --copy")
	for value, want := range map[string]string{"NULL": "NULL or empty", "''": "NULL or empty", "1.5": "real number", "x'00ff'": "blob x'00ff'"} {
		f("by t.k", "CREATE TABLE t (k)\nINSERT INTO t VALUES ("+value+")", want)
	}
	f("by t.k", "CREATE TABLE t (k COLLATE nocase)\nINSERT INTO t VALUES ('Ann'), ('bob'), ('ann')", `NOCASE, which makes the keys "Ann" and "ann" equal`)
	rtrim := "CREATE TABLE t (k COLLATE RTRIM)\nINSERT INTO t VALUES "
	f("by t.k", rtrim+"('a')", `the keys "a" and "a " equal`, rtrim+"('a ')")
	f("by tenants.id", tenants+"CREATE VIRTUAL TABLE s USING fts5 (name, content='')", "cannot carry table s: this full-text table does not store")
	f("by tenants.id", tenants+"CREATE VIRTUAL TABLE s USING fts5 (name, content=tenants)", "differs from the rows that it indexes")
	edit := tenants + "CREATE TABLE u (k)\nPRAGMA writable_schema = ON\nUPDATE sqlite_schema SET "
	f("by tenants.id", edit+"rootpage = 0, sql = 'CREATE VIRTUAL TABLE u USING fts4(k)' WHERE name = 'u'", "cannot carry table u: it needs the module fts4")
	f("by tenants.id; copy u", edit+"sql = 'CREATE TABLE u (k COLLATE mine)' WHERE name = 'u'", "cannot carry table u: no such collation sequence: mine")

	f("by tenants.id", tenants, "its table u differs from that of file0", tenants+"CREATE TABLE u (k)")
	f("by tenants.id", tenants, "its user_version differs", tenants+"PRAGMA user_version = 1")
	plans := tenants + "CREATE TABLE plans (p)\nINSERT INTO plans VALUES "
	f("by tenants.id; copy plans", plans+"(1)", "table plans has other rows than in file0", plans+"(2)")
	for _, id := range []string{"id INTEGER PRIMARY KEY ON CONFLICT REPLACE", "id UNIQUE ON CONFLICT IGNORE", "id"} {
		script := "CREATE TABLE t (k, " + id + ")\nINSERT INTO t VALUES ('x', 1)"
		f("by t.k", script, "ids collide: a row of table t in file1", script)
	}
}

func TestNotes(t *testing.T) {
	f := func(column, want string) {
		t.Helper()
		result, err := Run(t.Context(), configOf(t, "by t.k", "CREATE TABLE t (v, "+column+")"))
		if got := strings.Join(result.Notes, "\n"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, %v, want %q", column, got, err, want)
		}
	}
	f("k TEXT PRIMARY KEY", "")
	f("k INT PRIMARY KEY DEFAULT -1", "")
	f("k DEFAULT 'it''s (so)'", "")
	f("k INTEGER PRIMARY KEY", "generates the values of t.k")
	f("k DEFAULT (hex(randomblob(8)))", "generates the values of t.k")
	f("k AS (v + 1)", "generates the values of t.k")
	f("k COLLATE NOCASE", "requests must spell each key as it is stored")
}

func TestSeveralFiles(t *testing.T) {
	const schema = `CREATE TABLE items (k TEXT PRIMARY KEY)
		CREATE TABLE log (id INTEGER PRIMARY KEY AUTOINCREMENT, k REFERENCES items)
		CREATE TABLE plans (p)
		INSERT INTO plans VALUES ('free')
	`
	config := configOf(t, "by items.k; copy plans",
		schema+"INSERT INTO items VALUES ('a1'), ('b1')\nINSERT INTO log VALUES (8, 'a1')",
		schema+"INSERT INTO items VALUES ('a3'), ('c1'), ('a2')\nINSERT INTO log VALUES (1, 'a2')")
	config.Always, config.DatabaseOf = []string{"a", "d"}, func(key []byte) (string, error) { return string(key[:1]), nil }
	result, err := Run(t.Context(), config)
	must(t, err)
	got := queryAll(t, result, "SELECT rowid, k FROM items ORDER BY rowid\nSELECT id FROM log\nSELECT * FROM plans\nSELECT seq FROM sqlite_sequence")
	if want := "a: 1,a1 2,a3 3,a2 1 8 free 8; b: 2,b1 free 8; c: 2,c1 free 8; d: free 8"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if len(result.Notes) != 1 || !strings.Contains(result.Notes[0], "table items collide between the files, so 2 of its rows got new ones") {
		t.Errorf("notes: %q", result.Notes)
	}
}

// TestRunsGiveSameBytes has more rows than wait in memory.
func TestRunsGiveSameBytes(t *testing.T) {
	script := fmt.Sprintf(`CREATE TABLE t (k, v)
		WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40) INSERT INTO t SELECT i %% 2, zeroblob(%d) FROM n`, pendingSizeMax/16)
	var contents [2][]byte
	for i := range contents {
		result, err := Run(t.Context(), configOf(t, "by t.k", script))
		must(t, err)
		if got := queryAll(t, result, "SELECT count(*), sum(rowid) FROM t"); got != "0: 20,420; 1: 20,400" {
			t.Errorf("got %s", got)
		}
		contents[i], err = os.ReadFile(result.Databases[0].Path)
		must(t, err)
	}
	if !bytes.Equal(contents[0], contents[1]) {
		t.Error("the files differ")
	}
}

func TestInterruption(t *testing.T) {
	for _, step := range []Step{Reading, Writing} {
		ctx, cancel := context.WithCancel(t.Context())
		config := configOf(t, "by tenants.id", tenants)
		config.Progress = func(p Progress) {
			if p.Step == step {
				cancel()
			}
		}
		if _, err := Run(ctx, config); !errors.Is(err, context.Canceled) {
			t.Errorf("step %d: %v", step, err)
		}
		cancel()
	}
}
