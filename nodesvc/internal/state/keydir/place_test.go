//go:build linux

package keydir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// TestTidySavesStamps: after a crash in the audit that follows, its checkpoint is no write of a program.
func TestTidySavesStamps(t *testing.T) {
	p := newPairWithLog(t)
	p.Tidy()
	saved := filestat.ReadStamps(p.baseline.stamps.Path, key, p.here.Local.Boot).Files["a.db"].Stamp
	if now := filestat.DatabaseStamp(safedir.Trusted, p.at("a.db")); !filestat.IsAlone(safedir.Trusted, p.at("a.db")) || saved != now {
		t.Errorf("%+v is saved, and the file has %+v", saved, now)
	}
}

// newPairWithLog returns a pair that has replicated a.db, whose program has left a log.
func newPairWithLog(t *testing.T) *pair {
	p := newPair(t)
	db := connect(t, p.at("a.db"), "PRAGMA journal_mode=WAL;"+insertRow)
	p.cut()
	file, err := os.ReadFile(p.at("a.db"))
	log, logErr := os.ReadFile(p.at("a.db-wal"))
	check(t, err, logErr, db.Close())
	p.write("a.db", string(file)) // as a killed program leaves them
	p.write("a.db-wal", string(log))
	p.cut()
	return p
}

// TestSecondNameOfDatabase: as after cp -al. That name lacks the commits in the log, and the database must not get its content.
func TestSecondNameOfDatabase(t *testing.T) {
	for _, name := range []string{"0-copy", "z-copy"} {
		p := newPairWithLog(t)
		check(t, os.Link(p.at("a.db"), p.at(name)))
		p.cut()
		before, err := os.ReadFile(p.at(name))
		there := p.elsewhere()
		p.sleep()
		p.wake()
		for _, dir := range []string{there, p.Path()} {
			after, readErr := os.ReadFile(filepath.Join(dir, name))
			check(t, err, readErr)
			if rows := countRows(t, filepath.Join(dir, "a.db")); rows != 1 || string(after) != string(before) || len(p.warnings) > 0 {
				t.Errorf("%s: %d rows, the copy has %d of %d bytes, warnings: %v", dir, rows, len(after), len(before), p.warnings)
			}
		}
	}
}

// TestLinkBesideDatabaseIsNoDamage: the database cannot be opened then, which says nothing about the disk.
func TestLinkBesideDatabaseIsNoDamage(t *testing.T) {
	p := newPair(t)
	check(t, connect(t, p.at("a.db"), insertRow).Close())
	p.cut()
	check(t, p.audit(), os.Symlink("a.db", p.at("a.db-shm")))
	p.sleep()
	p.wake()
	check(t, os.Remove(p.at("a.db-shm")))
	isBlamed := func(w api.FileWarning) bool {
		return w.Kind == api.FileDamaged || !strings.HasPrefix(w.Remedy, "it usually has only")
	}
	if rows := countRows(t, p.at("a.db")); rows != 1 || slices.ContainsFunc(p.warnings, isBlamed) {
		t.Errorf("%d rows, warnings: %v", rows, p.warnings)
	}
}

// TestTidyOutwaitsFork: the start of another key's program keeps the sidecar's descriptors open for a moment.
func TestTidyOutwaitsFork(t *testing.T) {
	p := newPairWithLog(t)
	inherited, err := os.Open(p.at("a.db"))
	check(t, err)
	synctest.Test(t, func(*testing.T) {
		time.AfterFunc(forkWait/2, func() { _ = inherited.Close() })
		p.Tidy()
	})
	if !filestat.IsAlone(safedir.Trusted, p.at("a.db")) {
		t.Error("the log is left")
	}
}

// TestInterruptedTransactionSleeps: a crash has left a hot journal, which is no write that a cut has not read.
func TestInterruptedTransactionSleeps(t *testing.T) {
	for _, p := range []*pair{newPair(t), newSharedPair(t)} {
		db := connect(t, p.at("a.db"), insertRow+"; PRAGMA cache_size=1; BEGIN; CREATE TABLE more AS SELECT randomblob(200000)")
		file, err := os.ReadFile(p.at("a.db"))
		journal, journalErr := os.ReadFile(p.at("a.db-journal"))
		check(t, err, journalErr)
		_, err = db.Exec("ROLLBACK")
		p.cut()
		check(t, err, db.Close())
		p.write("a.db-journal", string(journal))
		p.write("a.db", string(file))
		p.cut()
		p.Sleep()
		saved := filestat.ReadStamps(p.baseline.stamps.Path, key, p.here.Local.Boot).Files["a.db"].Stamp
		if now := filestat.DatabaseStamp(safedir.Trusted, p.at("a.db")); filestat.IsAlone(safedir.Trusted, p.at("a.db")) || saved != now {
			t.Errorf("%+v is saved, and the file has %+v", saved, now)
		}
	}
}
