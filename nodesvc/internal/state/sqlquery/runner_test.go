//go:build linux

package sqlquery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

func TestMain(m *testing.M) {
	RunHelper()
	goleak.VerifyTestMain(m)
}

const endless = "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c) "

const schema = `
CREATE TABLE notes (id INTEGER PRIMARY KEY, body TEXT, size INTEGER AS (length(body)));
CREATE INDEX by_body ON notes (body);
INSERT INTO notes (body) ` + endless + `SELECT 'größe ' || n || ' ' || hex(zeroblob(n % 300)) FROM c LIMIT 1500;
CREATE VIEW long AS SELECT id FROM notes WHERE size > 590;
CREATE VIRTUAL TABLE words USING fts5 (body);
INSERT INTO words SELECT body FROM notes LIMIT 100;
CREATE VIRTUAL TABLE boxes USING rtree (id, low, high);
INSERT INTO boxes SELECT id, id, id + 2 FROM notes LIMIT 100;
PRAGMA user_version = 7;`

// written returns the path and bytes of a database that the command sqlite3 has written.
func written(t *testing.T, script string) (string, []byte) {
	t.Helper()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	path := filepath.Join(t.TempDir(), "test.db")
	sqliteCommand(t, path, "PRAGMA synchronous = OFF;"+script)
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, content
}

func sqliteCommand(t *testing.T, args ...string) string {
	t.Helper()
	output, err := exec.Command("sqlite3", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("sqlite3 %q: %v\n%s", args, err, output)
	}
	return strings.TrimSpace(string(output))
}

func newRunner(t *testing.T) *Runner {
	r := NewRunner()
	t.Cleanup(r.Close)
	return r
}

func queryOf(content []byte, sql string) Query {
	return Query{SQL: sql, Database: bytes.NewReader(content), Size: int64(len(content)), Timeout: api.QueryTimeoutMax}
}

func TestAgreesWithTheCommand(t *testing.T) {
	tier.Long(t)
	r := newRunner(t)
	for i, size := range []int{512, 1024, 2048, 4096, 8192, 16384, 32768, 65536} {
		settings := fmt.Sprintf("PRAGMA page_size = %d; PRAGMA encoding = '%s'; PRAGMA journal_mode = %s;",
			size, []string{"UTF-8", "UTF-16le", "UTF-16be"}[i%3], []string{"WAL", "DELETE"}[i%2])
		path, content := written(t, settings+schema)
		for _, sql := range []string{
			"SELECT id, body, size FROM notes ORDER BY body DESC",
			"SELECT a.id FROM long a JOIN notes b ON b.id = a.id * 7 % 1500 ORDER BY b.size, 1",
			"SELECT rowid, snippet(words, 0, '[', ']', '', 2) FROM words WHERE words MATCH '4*' ORDER BY rowid",
			"SELECT id FROM boxes WHERE low < 9 AND high > 7 ORDER BY id",
			"SELECT rtreecheck('boxes')", "SELECT name FROM pragma_table_xinfo('notes')", "SELECT value FROM json_each('[1,2]')",
			"PRAGMA user_version", "pragma MAIN.Page_Size; -- a comment", "PRAGMA integrity_check", "PRAGMA table_info(boxes);;",
		} {
			result, err := r.Run(t.Context(), queryOf(content, sql))
			got := strings.NewReplacer("[[", "", "]]", "", "],[", "\n", `"`, "", "null", "").Replace(string(result.Rows))
			if want := sqliteCommand(t, "-separator", ",", path, sql); err != nil || got != want {
				t.Errorf("%s %s: %v\n got %.200s\nwant %.200s", settings, sql, err, got, want)
			}
		}
	}
}

func TestValues(t *testing.T) {
	_, content := written(t, "CREATE TABLE t (a)")
	r := newRunner(t)
	result, err := r.Run(t.Context(), queryOf(content,
		`SELECT 9223372036854775807 a, 0.1 + 0.2 a, 1.0, -9e999, NULL, '', x'', x'00ff', CAST(x'61ff' AS TEXT), 'a' || char(0) || 'b'`))
	want := `[[9223372036854775807,0.30000000000000004,1.0,{"real":"-Inf"},null,"",{"blob_hex":""},{"blob_hex":"00ff"},{"text_hex":"61ff"},"a\u0000b"]]`
	if err != nil || string(result.Rows) != want || !slices.Equal(result.Columns[:3], []string{"a", "a", "1.0"}) {
		t.Errorf("%q %s, %v", result.Columns, result.Rows, err)
	}
	result, err = r.Run(t.Context(), queryOf(content, "SELECT * FROM t"))
	if err != nil || len(result.Rows) > 0 || !slices.Equal(result.Columns, []string{"a"}) {
		t.Errorf("%q %s, %v", result.Columns, result.Rows, err)
	}
}

func TestRefusals(t *testing.T) {
	_, content := written(t, schema+`CREATE TABLE sorted (a); CREATE TABLE module (a); PRAGMA writable_schema = ON;
		UPDATE sqlite_schema SET sql = 'CREATE TABLE sorted (a COLLATE klingon)' WHERE name = 'sorted';
		UPDATE sqlite_schema SET sql = 'CREATE VIRTUAL TABLE module USING vec0 (a)', rootpage = 0 WHERE name = 'module'`)
	r, dir := newRunner(t), t.TempDir()
	f := func(code api.Code, message string, statements ...string) {
		t.Helper()
		for _, sql := range statements {
			result, err := r.Run(t.Context(), queryOf(content, strings.ReplaceAll(sql, "DIR", dir)))
			if api.CodeOf(err) != code || !strings.Contains(err.Error(), message) || result.Rows != nil {
				t.Errorf("%s: %.100s, %v; want %s with %q", sql, result.Rows, err, code, message)
			}
		}
	}
	f(api.CodeInvalid, "only statements that read",
		"DELETE FROM notes", "UPDATE notes SET body = 1 RETURNING id", "WITH a AS (SELECT 1) INSERT INTO notes (body) SELECT * FROM a",
		"CREATE TEMP TABLE x AS SELECT 1", "CREATE TABLE notes (a)", "DROP TABLE IF EXISTS x", "ALTER TABLE notes ADD x", "ANALYZE", "REINDEX",
		"VACUUM", "VACUUM INTO 'DIR/copy'", "ATTACH 'DIR/other' AS other", "ATTACH ':memory:' AS other", "BEGIN", "SAVEPOINT a",
		"PRAGMA user_version = 8", "PRAGMA user_version(8)", "PRAGMA temp_store = FILE", "PRAGMA temp_store_directory = 'DIR'",
		"PRAGMA hard_heap_limit = 1", "PRAGMA query_only = OFF", "PRAGMA journal_mode", "PRAGMA wal_checkpoint", "PRAGMA optimize", "PRAGMA typo")
	f(api.CodeInvalid, "more than one", "SELECT 1; SELECT 2", "SELECT 1;; DELETE FROM notes", "SELECT 1; PRAGMA hard_heap_limit = 1", "SELECT 1; x")
	f(api.CodeInvalid, "no statement", "; -- nothing")
	f(api.CodeInvalid, "parameters", "SELECT :a")
	f(api.CodeInvalid, "sql: ", "SELEC 1", "SELECT (", "SELECT 'a", ".tables")
	f(api.CodeQueryFailed, "not authorized", "SELECT load_extension('DIR/x')", "SELECT * FROM pragma_optimize")
	f(api.CodeQueryFailed, "no such function", "SELECT writefile('DIR/x', 1)")
	f(api.CodeQueryFailed, `no such table: a\u001b`, "SELECT * FROM \"a\x1b\"")
	f(api.CodeQueryFailed, "no such collation sequence: klingon", "SELECT a FROM sorted ORDER BY a")
	f(api.CodeQueryFailed, "no such module: vec0", "SELECT * FROM module")
	f(api.CodeQueryFailed, "integer overflow", "SELECT iif(id < 1500, body, abs(-9223372036854775807 - 1 + id - id)) FROM notes ORDER BY id")
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("statements have made files: %v", left)
	}
	if result, err := r.Run(t.Context(), queryOf(content, "SELECT count(*) FROM notes")); err != nil || string(result.Rows) != "[[1500]]" {
		t.Errorf("afterwards: %s, %v", result.Rows, err)
	}
}

// slowCall is one call of a function that takes hours. SQLite cannot interrupt it.
const slowCall = "SELECT instr(hex(zeroblob(2e7)), hex(zeroblob(1e7)) || 'x')"

// idleHelper returns the process that will run the next query.
func idleHelper(t *testing.T, r *Runner, content []byte) *helper {
	t.Helper()
	if _, err := r.Run(t.Context(), queryOf(content, "SELECT 1")); err != nil {
		t.Fatal(err)
	}
	h, err := r.take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.keep(h)
	return h
}

// watchedReader calls a function when a query begins.
type watchedReader struct {
	content []byte
	onRead  func() error
}

func (w watchedReader) ReadAt(dst []byte, offset int64) (int, error) {
	return copy(dst, w.content[offset:]), w.onRead()
}

func TestEndsTheHelper(t *testing.T) {
	tier.Long(t)
	_, content := written(t, "CREATE TABLE t (a)")
	r := newRunner(t)
	f := func(ctx context.Context, query Query, onRead func(*helper), isWanted func(error) bool) {
		t.Helper()
		h := idleHelper(t, r, content)
		query.Database = watchedReader{content, func() error { onRead(h); return nil }}
		if _, err := r.Run(ctx, query); !isWanted(err) {
			t.Errorf("%s: %v", query.SQL, err)
		}
		wait.For(t, "the helper's end", h.process.HasEnded)
	}
	hasCode := func(code api.Code) func(error) bool { return func(err error) bool { return api.CodeOf(err) == code } }
	for _, sql := range []string{endless + "SELECT count(*) FROM c", slowCall} {
		f(t.Context(), Query{SQL: sql, Size: int64(len(content)), Timeout: 200 * time.Millisecond}, func(*helper) {}, hasCode(api.CodeQueryTimeout))
	}
	gone, leave := context.WithCancel(t.Context())
	f(gone, queryOf(content, slowCall), func(*helper) { leave() }, func(err error) bool { return errors.Is(err, context.Canceled) })
	f(t.Context(), queryOf(content, slowCall), func(h *helper) { h.process.Signal(syscall.SIGSEGV) }, hasCode(api.CodeQueryFailed))

	h := idleHelper(t, r, content)
	if priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, h.process.PID()); err != nil || 20-priority < niceness {
		t.Errorf("the helper's niceness is %d, %v", 20-priority, err)
	}
	wait.For(t, "the end of an idle helper", h.process.HasEnded)
}

func TestDamagedDatabases(t *testing.T) {
	tier.Long(t)
	_, content := written(t, "PRAGMA page_size = 1024;"+schema)
	r, random, failures := newRunner(t), rand.New(rand.NewPCG(1, 2)), 0
	for round := range 30 {
		damaged := slices.Clone(content)
		for range 200 {
			damaged[100+random.IntN(len(damaged)/1024-1)*1024+924+random.IntN(20)] = byte(random.Uint32())
		}
		if round%10 == 0 {
			damaged = damaged[:len(damaged)/2+round]
		}
		for _, sql := range []string{"SELECT sum(length(body)) FROM notes NOT INDEXED", "PRAGMA integrity_check"} {
			result, err := r.Run(t.Context(), queryOf(damaged, sql))
			if err != nil {
				failures++
			}
			if code := api.CodeOf(err); err != nil && code != api.CodeQueryFailed && code != api.CodeQueryTooLarge || string(result.Rows) == `[["ok"]]` {
				t.Errorf("round %d, %s: %.100s, %v", round, sql, result.Rows, err)
			}
		}
	}
	if failures == 0 {
		t.Error("no statement has met the damage")
	}
}
