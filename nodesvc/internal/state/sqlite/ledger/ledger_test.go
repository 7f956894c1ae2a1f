package ledger

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// TestLedgerIsSaved: entries are there after a crash, except one that was written in part. The file does not grow without end.
func TestLedgerIsSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledger")
	l, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	name := func(key string) keystate.Name { return keystate.Name{Slot: 7, Key: []byte(key), File: "main"} }
	want := Entry{File: "main", Mark: dbfile.Mark{Stamp: dbfile.Stamp{Inode: 1, Size: 2, Written: 3, LogSize: 4, LogWritten: 5}, Sum: 6}, UsedAt: 8}
	for want.Version = 1; want.Version < 3*outdatedMax; want.Version++ {
		l.Put(name("ann"), want)
	}
	l.Put(name("ann"), want)
	l.Put(name("bob"), want)
	l.Remove(name("bob"))
	l.Put(name("eve"), want)
	raw, err := os.ReadFile(path)
	if err != nil || len(raw) > 200*outdatedMax {
		t.Fatal(len(raw), err)
	}
	if err := os.WriteFile(path+"-copy", raw[:len(raw)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	read, err := Open(path + "-copy")
	if err != nil {
		t.Fatal(err)
	}
	defer read.Close()
	if got, _ := read.Get(name("ann")); got != want || read.count != 1 {
		t.Errorf("%d entries, %+v", read.count, got)
	}
}

func FuzzLedgerRecord(f *testing.F) {
	f.Add(appendRecord(nil, keystate.Name{Key: []byte("ann")}, &Entry{Version: 1}))
	f.Add(appendRecord(nil, keystate.Name{Key: []byte("ann"), File: "main"}, nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if _, _, rest, ok := readRecord(raw); ok && len(rest) >= len(raw) {
			t.Fatal("a record has no bytes")
		}
	})
}
