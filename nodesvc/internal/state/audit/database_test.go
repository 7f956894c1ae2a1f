package audit

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	_ "modernc.org/sqlite"
)

// TestLogAfterLossOfPower: the index on the disk can name frames that the log has lost. The audit finds what SQLite recovers.
func TestLogAfterLossOfPower(t *testing.T) {
	const frameSize = 24 + 4096
	for name, lose := range map[string]func(log []byte) []byte{
		"nothing":        func(log []byte) []byte { return log },
		"its end":        func(log []byte) []byte { return log[:len(log)-2*frameSize] },
		"whole frames":   func(log []byte) []byte { clear(log[len(log)-2*frameSize:]); return log },
		"part of a page": func(log []byte) []byte { clear(log[len(log)-frameSize-100:][:100]); return log },
	} {
		t.Run(name, func(t *testing.T) {
			before, after := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "db")
			defer execute(t, before, "PRAGMA journal_mode=WAL; CREATE TABLE t (v); INSERT INTO t VALUES ('a'); "+
				"INSERT INTO t VALUES ('b'); INSERT INTO t VALUES ('c')").Close()
			for _, suffix := range []string{"", "-wal", "-shm"} {
				content, err := os.ReadFile(before + suffix)
				if suffix == "-wal" {
					content = lose(content)
				}
				check(t, err, os.WriteFile(after+suffix, content, 0o600))
			}
			got := pagesOf(t, after)
			check(t, execute(t, after, "SELECT * FROM t").Close())
			want, err := os.ReadFile(after)
			if check(t, err); !bytes.Equal(got, want) {
				t.Error("the audit reads another database than SQLite")
			}
		})
	}
}

func pagesOf(t *testing.T, path string) []byte {
	d, err := OpenDatabase(func(suffix string) (*os.File, error) { return os.Open(path + suffix) }, nil)
	check(t, err)
	defer d.Close()
	all := make([]byte, d.PageSize()*int(d.PageCount()))
	for i, page := range slices.Collect(slices.Chunk(all, d.PageSize())) {
		check(t, d.ReadPage(uint32(i+1), page))
	}
	return all
}

func execute(t *testing.T, path, statements string) *sql.DB {
	db, err := sql.Open("sqlite", path)
	check(t, err)
	_, err = db.Exec(statements)
	check(t, err)
	return db
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
