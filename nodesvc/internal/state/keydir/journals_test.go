//go:build linux

package keydir

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/tier"
)

// TestAwaitedJournals come when a request enters, and not after its response. They go with their databases, also with closed ones.
func TestAwaitedJournals(t *testing.T) {
	tier.Long(t)
	p := newPair(t)
	wantJournals := func(areThere bool, pattern string) {
		t.Helper()
		found, err := filepath.Glob(p.at(pattern + "-journal"))
		if check(t, err); areThere != (len(found) > 0) {
			t.Fatalf("the journals of %s are %q", pattern, found)
		}
	}
	for i := range openDatabasesMax + 2 {
		name := fmt.Sprint(i, ".db")
		db := connect(t, p.at(name), "CREATE TABLE filler AS SELECT zeroblob(300000)")
		p.cut()
		_, err := db.Exec(insertRow)
		check(t, err, db.Close())
		_, err = p.Cut(Cut{Replicate: p.replicate, Program: p.program, IsAwaited: true})
		check(t, err)
		wantJournals(false, name)
		p.AddRequests(1)
		wantJournals(true, name)
		p.AddRequests(-1)
	}
	for i := range openDatabasesMax + 2 {
		check(t, os.Remove(p.at(fmt.Sprint(i, ".db"))))
	}
	p.wantReplicated()
	wantJournals(false, "*")
}
