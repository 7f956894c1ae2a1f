package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// SmallDisk mounts a separate disk of the given size at a directory until the test ends. Without the permission to
// mount it skips the test.
func SmallDisk(t testing.TB, dir string, size string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("cannot mount a small disk here: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("cannot unmount %s: %v", dir, err)
		}
	})
}

// allocateFree gives an empty file the free space of a small disk, except 1 MiB. The disk is larger meanwhile, and loses its space in
// one step. So a process that checks it at intervals is taken by surprise on a busy machine too.
func allocateFree(file *os.File) error {
	var disk syscall.Statfs_t
	if err := syscall.Fstatfs(int(file.Fd()), &disk); err != nil {
		return err
	}
	resize := func(blocks uint64) error {
		return syscall.Mount("", filepath.Dir(file.Name()), "", syscall.MS_REMOUNT, fmt.Sprint("nr_blocks=", blocks))
	}
	size := int64(disk.Bavail)*int64(disk.Bsize) - 1<<20
	if size <= 0 {
		return nil
	}
	if err := errors.Join(resize(2*disk.Blocks), syscall.Fallocate(int(file.Fd()), 0, 0, size)); err != nil {
		return err
	}
	for { // a disk cannot shrink below what it holds, and others may have written to it
		err := resize(disk.Blocks)
		if size -= 1 << 20; err == nil || file.Truncate(size) != nil {
			return err
		}
	}
}
