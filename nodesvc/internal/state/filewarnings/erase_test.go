package filewarnings

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// Erase removes the files of one key, and says so if it cannot tell whose a file is.
func TestErase(t *testing.T) {
	f := func(owner, origin string, hasWarning bool, want string) {
		t.Helper()
		dir := t.TempDir()
		kept := filepath.Join(dir, AsideName(origin, time.Now()))
		for _, path := range []string{kept, kept + "-wal"} {
			if err := os.WriteFile(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		l := Open(Config{File: filepath.Join(t.TempDir(), "list"), Aside: dir, Logger: slog.New(slog.DiscardHandler)})
		defer l.Close()
		if hasWarning {
			l.Warn(api.FileWarning{Kind: api.FileSetAside, Path: "/data/" + origin, KeptAt: kept})
		}
		got := "kept"
		if err := l.Erase(Owner{Root: "/data/", Path: "/data/" + owner}); err != nil {
			got = "unsure"
		}
		if isGone(kept) && isGone(kept+"-wal") && len(l.Report().Kinds) == 0 {
			got = "erased"
		}
		if got != want {
			t.Errorf("a file from %s is %s for %s, want %s", origin, got, owner, want)
		}
	}
	long := strings.Repeat("x", asideNameMax/2)
	f("acme.db", "acme.db", false, "erased")
	f("acme.db", "acme.db.db", false, "kept")
	f("a b/", "a b/c/d", false, "erased")
	f("acme/", "acme2/d", false, "kept")
	f("acme/", "acme/"+long+long, false, "erased")
	f(long+"1"+long, long+"1"+long, true, "erased")
	f(long+"1"+long, long+"2"+long, true, "kept")
	f(long+"1"+long, long+"2"+long, false, "unsure")
	f(long+"1/", long+"2/"+long, false, "unsure")
}
