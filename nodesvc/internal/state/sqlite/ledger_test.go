package sqlite

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// TestLedgerIsSaved: entries are there after a crash, except one that was written in part. The file does not grow without end.
func TestLedgerIsSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), ledgerName)
	l, err := openLedger(path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.close()
	name := func(key string) keystate.Name { return keystate.Name{Slot: 7, Key: []byte(key), File: "main"} }
	want := entry{file: "main", mark: dbfile.Mark{Stamp: dbfile.Stamp{Inode: 1, Size: 2, Written: 3, LogSize: 4, LogWritten: 5}, Sum: 6}, usedAt: 8}
	for want.version = 1; want.version < 3*outdatedMax; want.version++ {
		l.put(name("ann"), want)
	}
	l.put(name("ann"), want)
	l.put(name("bob"), want)
	l.remove(name("bob"))
	l.put(name("eve"), want)
	raw, err := os.ReadFile(path)
	if err != nil || len(raw) > 200*outdatedMax {
		t.Fatal(len(raw), err)
	}
	if err := os.WriteFile(path+"-copy", raw[:len(raw)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	read, err := openLedger(path + "-copy")
	if err != nil {
		t.Fatal(err)
	}
	defer read.close()
	if got, _ := read.get(name("ann")); got != want || read.count != 1 {
		t.Errorf("%d entries, %+v", read.count, got)
	}
}

func FuzzLedgerRecord(f *testing.F) {
	f.Add(appendLedgerRecord(nil, keystate.Name{Key: []byte("ann")}, &entry{version: 1}))
	f.Add(appendLedgerRecord(nil, keystate.Name{Key: []byte("ann"), File: "main"}, nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if _, _, rest, ok := readLedgerRecord(raw); ok && len(rest) >= len(raw) {
			t.Fatal("a record has no bytes")
		}
	})
}
