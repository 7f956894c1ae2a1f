package audit

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

// TestRoomForCopies: one key does not take the room of the others, and has room again when the operator has deleted its copies.
func TestRoomForCopies(t *testing.T) {
	a := &Auditor{config: Config{Aside: t.TempDir()}}
	keep := func(name string, size int64) string {
		path := filepath.Join(a.config.Aside, filewarnings.StoredName(name, time.Now(), true))
		if err := os.WriteFile(path, nil, 0o600); err != nil || os.Truncate(path, size) != nil {
			t.Fatal(path, err)
		}
		return path
	}
	want := func(first, second bool) {
		t.Helper()
		if a.HasRoom("7/acme") != first || a.HasRoom("7/acme2") != second {
			t.Errorf("there is room: %t and %t", a.HasRoom("7/acme"), a.HasRoom("7/acme2"))
		}
	}
	copied := keep("7/acme/session", keptOfKeyMax)
	want(false, true)
	if err := os.Remove(copied); err != nil {
		t.Fatal(err)
	}
	want(true, true)
	keep("8/other/upload", keptMax)
	want(false, false)
}
