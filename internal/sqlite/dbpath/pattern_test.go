package dbpath

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestParsePattern(t *testing.T) {
	f := func(text, wantErr string) {
		t.Helper()
		_, err := ParsePattern(text)
		if wantErr == "" && err != nil || wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr)) {
			t.Errorf("%q: %v, want %q", text, err, wantErr)
		}
	}
	f("data/{key}.db", "")
	f("/srv/{slot}/{key}/*.sqlite3", "")
	f("data/{key}-{slot}.db", "")
	f("data/all.db", "must have {key} once")
	f("data/{key}/{key}.db", "must have {key} once")
	f("{slot}/{slot}/{key}", "{slot} more than once")
	f("data/{tenant}/{key}.db", "no other special characters")
	f("data/{key}?.db", "no other special characters")
	f("data/*/{key}.db", "only in its last element")
	f("data/{key}/*.*", "more than one *")
	f("data/{key}*.db", "the same element")
}

func TestPatternPaths(t *testing.T) {
	dir := t.TempDir()
	f := func(text, key, file, want string) {
		t.Helper()
		p, err := ParsePattern(filepath.Join(dir, text))
		if err != nil {
			t.Fatal(err)
		}
		if got := p.PathOf(7, []byte(key), file); got != filepath.Join(dir, want) {
			t.Errorf("%s: path %s, want %s", text, got, want)
		}
	}
	f("{key}.db", "acme", "", "acme.db")
	f("{slot}/{key}.db", "{slot}", "", "7/{slot}.db") // a key is not expanded
	f("{key}/*.db", "acme", "notes", "acme/notes.db")
	f("{key}/*.db", "acme*", "notes", "acme*/notes.db")
}

// TestPatternFiles checks which files in a key's directory are its databases.
func TestPatternFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"acme/notes.db", "acme/notes.db-wal", "acme/notes.db-shm", "acme/tags.db", "acme/readme.txt", "acme/old.db/x", "other.db"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f := func(text, key string, want ...string) {
		t.Helper()
		p, err := ParsePattern(filepath.Join(dir, text))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.Files(7, []byte(key)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s of %s: %q %v, want %q", text, key, got, err, want)
		}
	}
	f("{key}/*.db", "acme", "notes", "tags")
	f("{key}/*", "acme", "notes.db", "readme.txt", "tags.db")
	f("{key}/*.db", "emca")
	f("{key}.db", "other", "")
	f("{key}.db", "emca")
}

func TestKeysThatAreNoNames(t *testing.T) {
	f := func(key string, want bool) {
		t.Helper()
		if err := CheckKey([]byte(key)); (err == nil) != want {
			t.Errorf("%q: %v", key, err)
		}
	}
	f("acme", true)
	f("ä b", true)
	f("..x", true)
	f(".", false)
	f("..", false)
	f("../acme", false)
	f("a\x00", false)
	f(strings.Repeat("x", 240), true)
	f(strings.Repeat("x", 250), false)
}

// TestPatternFindAll checks which databases a pattern leads to, and which key each has.
func TestPatternFindAll(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"acme.db", "acme.db-wal", "b c.db", ".db", "x.txt", "many/acme/notes.db", "many/acme/tags.db", "many/emca/notes.db", "many/notes.db",
		"7/zoe.db", "8x/zoe.db", "7-zoe.sq", "dir.db/acme.db"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("nowhere", filepath.Join(dir, "lost.db")); err != nil {
		t.Fatal(err)
	}
	f := func(text string, want ...string) {
		t.Helper()
		p, err := ParsePattern(filepath.Join(dir, text))
		if err != nil {
			t.Fatal(err)
		}
		found, err := p.FindAll()
		var got []string
		for _, f := range found {
			got = append(got, string(f.Key)+":"+f.File)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q %v, want %q", text, got, err, want)
		}
	}
	f("{key}.db", "acme:", "b c:", "lost:")
	f("many/{key}/*.db", "acme:notes", "acme:tags", "emca:notes")
	f("{slot}/{key}.db", "zoe:")
	f("{slot}-{key}.sq", "zoe:")
	f("{key}.none")
	p, _ := ParsePattern(filepath.Join(dir, "none/{key}.db"))
	if _, err := p.FindAll(); err == nil {
		t.Error("no error without the directory")
	}
}
