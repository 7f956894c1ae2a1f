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

// A copy with a shortened name can be put back, also if the table had no room for its warning.
func TestOriginOfLongName(t *testing.T) {
	dir, origin := t.TempDir(), "acme/"+strings.Repeat("я", asideNameMax)
	file, err := os.Create(filepath.Join(dir, StoredName(origin, time.Now(), true)))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if SetOrigin(file, "/data/"+origin); originOf(file.Name()) == "" {
		t.Skip("the file system of temporary files has no extended attributes")
	}
	l := Open(Config{File: filepath.Join(t.TempDir(), "list"), Aside: dir, Logger: slog.New(slog.DiscardHandler)})
	defer l.Close()
	kept, err := l.Kept(Owner{Root: "/data/", Path: "/data/acme/"})
	if err != nil || len(kept) != 1 || kept[0].File != "/data/"+origin || kept[0].Version != api.KeptOfReplicas {
		t.Errorf("%+v, %v", kept, err)
	}
}
