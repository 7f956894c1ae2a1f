package dbfile

import (
	"os"
	"testing"
)

// TestSuperJournalBelowAlias: the journal of a database in a subdirectory counts as committed when the main one's super-journal is gone.
func TestSuperJournalBelowAlias(t *testing.T) {
	dir, j := t.TempDir(), &journal{super: "/data/main.db-mj123456912"}
	f := func(create string, want bool) {
		t.Helper()
		if err := os.WriteFile(dir+"/"+create, nil, 0o600); err != nil || j.isCommitted(dir+"/sub", Alias{dir, "/data"}) != want {
			t.Errorf("with %s: %v, want %v", create, err, want)
		}
	}
	f("main.db", true)
	f("main.db-mj123456912", false)
}
