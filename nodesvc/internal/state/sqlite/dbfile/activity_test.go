package dbfile

import (
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

// TestCommitIsWrite: a look can come between a transaction's last page and the end of its journal. That end must then name the
// transaction's author, or a request gets a success although its commit is set aside.
func TestCommitIsWrite(t *testing.T) {
	for _, end := range []dirwatch.Op{dirwatch.Removed, dirwatch.Written} {
		a := NewActivity(Stamp{}, func() {})
		if a.Note(dbpath.JournalSuffix, dirwatch.Written); a.Note(dbpath.JournalSuffix, end) != Upkeep {
			t.Errorf("%v: a transaction that has not reached the database counts as a write", end)
		}
		if a.Note("", dirwatch.Written); a.Note(dbpath.JournalSuffix, end) != Write {
			t.Errorf("%v: a commit counts as no write", end)
		}
	}
}
