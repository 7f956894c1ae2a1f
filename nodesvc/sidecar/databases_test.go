package sidecar

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// A database that something else has replaced by a file of another kind is put back, and the file is kept.
func TestReplacedDatabaseIsPutBack(t *testing.T) {
	t.Parallel()
	directory := t.TempDir()
	sidecar := openWithDatabases(t, directory)
	path, content := importNote(t, sidecar, directory)
	text := strings.Repeat("no database ", 1000)
	replacement := filepath.Join(directory, "new")
	if err := os.WriteFile(replacement, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(replacement, path); err != nil {
		t.Fatal(err)
	}
	_ = get(t, sidecar.Addr(), "/") // notices it, unless the sweep has
	if got := get(t, sidecar.Addr(), "/"); got.status != http.StatusOK {
		t.Errorf("afterwards: %+v", got)
	}
	if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now[4096:], content[4096:]) {
		t.Errorf("the service finds another database: %v", err)
	}
	kept, _ := filepath.Glob(filepath.Join(sidecar.env.config.Node.DataDir, asideDir, "acme.db.*"))
	if len(kept) == 0 {
		t.Fatal("the file was not kept")
	}
	if now, err := os.ReadFile(kept[0]); err != nil || string(now) != text {
		t.Errorf("the kept file is another one: %v", err)
	}
}

// If the directory of all databases vanishes, for example with its disk, the service has not deleted them.
func TestDatabasesOutliveTheirDirectory(t *testing.T) {
	t.Parallel()
	directory := filepath.Join(t.TempDir(), "data")
	sidecar := openWithDatabases(t, directory)
	path, content := importNote(t, sidecar, directory)
	if err := os.RemoveAll(directory); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(directory, 0o700); err != nil { // the sidecar may be faster
		t.Fatal(err)
	}
	for range 2 { // the first may be the one that notices it
		_ = get(t, sidecar.Addr(), "/")
	}
	if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now[4096:], content[4096:]) {
		t.Errorf("the service finds another database: %v", err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if got := get(t, sidecar.Addr(), "/"); got.status != http.StatusOK {
		t.Errorf("%+v", got)
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a database that the service has deleted: %v", err)
	}
}

// importNote imports a database for the key acme, and returns its path and content.
func importNote(t *testing.T, sidecar *Sidecar, directory string) (path string, content []byte) {
	t.Helper()
	content, _ = databaseOf(t, "note")
	other := filepath.Join(t.TempDir(), "other")
	if err := os.WriteFile(other, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(other)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	whole, err := dbformat.NewWholeFile(file)
	if err != nil {
		t.Fatal(err)
	}
	digest, err := dbformat.DigestOf(whole, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sidecar.databases().Import(context.Background(), []byte("acme"), "", whole, digest, false); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(directory, "acme.db"), content
}
