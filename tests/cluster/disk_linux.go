package cluster

import (
	"os"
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

// allocateFree gives an empty file the free space of its disk. That is much faster than to write it, so a process that checks the disk
// at intervals is still taken by surprise on a busy machine.
func allocateFree(file *os.File) {
	var disk syscall.Statfs_t
	if syscall.Fstatfs(int(file.Fd()), &disk) == nil {
		_ = syscall.Fallocate(int(file.Fd()), 0, 0, int64(disk.Bavail)*int64(disk.Bsize)-1<<20) // the caller writes the rest
	}
}
