package databases

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/split"
)

// TestSourceOfSplitChanges runs a statement in the source while it is split, or while the result is sent.
func TestSourceOfSplitChanges(t *testing.T) {
	f := func(statement string, isLate bool, wantStored int, wantError string) {
		t.Helper()
		c, path, temporary := newFakeCluster(t), filepath.Join(t.TempDir(), "app.db"), t.TempDir()
		db, err := sql.Open("sqlite", path)
		must(t, err)
		defer db.Close()
		_, err = db.Exec("PRAGMA journal_mode = WAL; CREATE TABLE t (k, v); INSERT INTO t VALUES ('a', 1), ('b', 2)")
		must(t, err)
		change := sync.OnceFunc(func() {
			if _, err := db.Exec(statement); err != nil {
				t.Error(err)
			}
		})
		config := SplitConfig{Nodes: c.nodes, Parallel: 1, TempDir: temporary, Files: []string{path}, By: []string{"t.k"}}
		if isLate {
			config.Progress = func(Progress) { change() }
		} else {
			config.SplitProgress = func(split.Progress) { change() }
		}
		_, err = ImportSplit(t.Context(), config)
		if (err == nil) != (wantError == "") || err != nil && !strings.Contains(err.Error(), wantError) || errors.Is(err, ErrSourceChanged) != isLate {
			t.Errorf("%s: %v, want %q", statement, err, wantError)
		}
		if left, _ := os.ReadDir(temporary); len(c.databases) != wantStored || len(left) > 0 {
			t.Errorf("%s: the cluster has %d databases, want %d; temporary files: %v", statement, len(c.databases), wantStored, left)
		}
	}
	f("PRAGMA wal_checkpoint(TRUNCATE)", false, 2, "")
	f("UPDATE t SET v = 3", false, 0, "app.db has changed")
	f("UPDATE t SET v = 3", true, 2, "app.db has changed")
}

func TestOnlyAbandonedSplitsAreDeleted(t *testing.T) {
	parent := t.TempDir()
	running, remove, err := newSplitDir(parent)
	must(t, err)
	defer remove()
	killed, other := filepath.Join(parent, splitDirPrefix+"1"), filepath.Join(parent, splitDirPrefix+"notes")
	must(t, errors.Join(os.Mkdir(killed, 0o700), os.WriteFile(filepath.Join(killed, splitLockName), nil, 0o600), os.Mkdir(other, 0o700)))
	_, remove, err = newSplitDir(parent)
	must(t, err)
	remove()
	if !exists(running) || exists(killed) || !exists(other) {
		t.Errorf("what exists: running %t, killed %t, other %t", exists(running), exists(killed), exists(other))
	}
}
