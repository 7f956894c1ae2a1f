package dbfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// TestFileBesideHasItsOwnerAtOnce: a program of another user must never find a journal that it cannot write.
func TestFileBesideHasItsOwnerAtOnce(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	const user, mode = 61947, 0o660
	dir := t.TempDir()
	db, err := os.Create(filepath.Join(dir, "notes.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	events, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err = errors.Join(err, db.Chown(user, user), db.Chmod(mode)); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(events)
	_, err = unix.InotifyAddWatch(events, dir, unix.IN_CREATE|unix.IN_ATTRIB)
	journal := db.Name() + dbpath.JournalSuffix
	if err = errors.Join(err, createBeside(journal, db)); err != nil {
		t.Fatal(err)
	}

	buffer := make([]byte, 4096)
	n, err := unix.Read(events, buffer)
	if err != nil || bytes.Count(buffer[:n], []byte(dbpath.JournalSuffix)) != 1 {
		t.Errorf("the journal has changed after it was created: %q, %v", buffer[:max(n, 0)], err)
	}
	info, err := os.Stat(journal)
	if err != nil || info.Sys().(*syscall.Stat_t).Uid != user || info.Mode() != mode {
		t.Errorf("got %+v, %v", info, err)
	}
	if err := createBeside(journal, db); err != nil {
		t.Errorf("with a journal: %v", err)
	}
}
