//go:build linux

package keydir

import (
	"os"
	"path/filepath"
	"testing"
)

// TestInterruptedPlacement: the files that it has made are no writes of a program, also if the key has changed since.
func TestInterruptedPlacement(t *testing.T) {
	p := newPair(t)
	p.write("a", "before")
	p.cut()
	placement, err := p.there.newPlacement(1, key, Leftovers{})
	check(t, err, os.MkdirAll(placement.data, 0o700))
	check(t, placement.createMissing([]string{"a"}))
	placement.stored.Close()
	p.write("a", "after!")
	p.wantReplicated()
}

// TestTidySavesStamps: after a crash in the audit that follows, its checkpoint is no write of a program.
func TestTidySavesStamps(t *testing.T) {
	p := newPair(t)
	source := filepath.Join(t.TempDir(), "a.db")
	db := connect(t, source, "PRAGMA journal_mode=WAL;"+insertRow)
	defer db.Close()
	for _, suffix := range []string{"", "-wal"} {
		content, err := os.ReadFile(source + suffix)
		check(t, err)
		p.write("a.db"+suffix, string(content))
	}
	p.cut()
	p.Tidy()
	saved := readStamps(p.stamps.path, key, p.here.boot).files["a.db"].stamp
	if now := databaseStamp(p.at("a.db")); !isAlone(p.at("a.db")) || saved != now {
		t.Errorf("%+v is saved, and the file has %+v", saved, now)
	}
}
