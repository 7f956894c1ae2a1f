package dbfile

import (
	"os"
	"testing"
)

// TestSuperJournalBelowAlias: the journal of a database in a subdirectory counts as committed when the main one's super-journal is gone.
func TestSuperJournalBelowAlias(t *testing.T) {
	dir, super := t.TempDir(), "/data/main.db-mj123456912"
	f := func(create string, want bool) {
		t.Helper()
		if err := os.WriteFile(dir+"/"+create, nil, 0o600); err != nil || (Alias{dir, "/data"}).isCommitted(super, dir+"/sub") != want {
			t.Errorf("with %s: %v, want %v", create, err, want)
		}
	}
	f("main.db", true)
	f("main.db-mj123456912", false)
}

// TestSuperJournalInVolume: the program of an image finds the directory's subdirectory srv at /srv.
func TestSuperJournalInVolume(t *testing.T) {
	for _, volume := range []string{"/srv", "/data"} {
		dir, super := t.TempDir(), volume+"/main.db-mj123456912"
		_ = os.Mkdir(dir+volume, 0o700)
		for _, name := range []string{"main.db", "main.db-mj123456912"} {
			err := os.WriteFile(dir+volume+"/"+name, nil, 0o600)
			if got := (Alias{dir, "/data"}).isCommitted(super, dir+"/other"); err != nil || got != (name == "main.db") {
				t.Errorf("with %s/%s: %v, %v", volume, name, got, err)
			}
		}
	}
}
