//go:build linux

package sidecar

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/wait"
)

// TestFilesCommitWithoutEvent: a round comes between a commit's last frame and its header in the index. No request follows.
func TestFilesCommitWithoutEvent(t *testing.T) {
	t.Parallel()
	const writerLock, inUseLock, headersSize = 120, 128, 96
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
	}
	f := openWithFiles(t)
	path := filepath.Join(f.root, "acme", "app.db")
	db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(30000)")
	check(err)
	defer db.Close()
	exec := func(statement string) {
		_, err := db.Exec(statement)
		check(err)
	}
	var index *os.File
	lock := func(kind int16, at int64) { // the connection's own locks end with each close in this process
		check(unix.FcntlFlock(index.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: at, Len: 1}))
	}
	f.do("acme", func() {
		exec("CREATE TABLE t (n)")
		index, err = os.OpenFile(path+"-shm", os.O_RDWR, 0)
		check(err)
		lock(unix.F_RDLCK, inUseLock)
	})
	defer index.Close()
	headers, err := unix.Mmap(int(index.Fd()), 0, headersSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { check(unix.Munmap(headers)) }()
	version := func() uint64 {
		version, err := f.sidecar.state().DirectoryVersion(f.slot("acme"), []byte("acme"))
		check(err)
		return version
	}
	before, open, committed := version(), string(headers), ""
	f.do("acme", func() {
		exec("INSERT INTO t VALUES (1)")
		committed = string(headers)
		lock(unix.F_WRLCK, writerLock)
		copy(headers, open)
	})
	copy(headers, committed)
	lock(unix.F_UNLCK, writerLock)
	wait.For(t, "the commit to be replicated", func() bool { return version() != before })
}
