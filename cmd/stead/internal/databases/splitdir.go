package databases

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	splitDirPrefix = "stead-split-"
	// splitLockName is the file that marks a split's directory. The split holds a lock on it until its process ends.
	splitLockName = "stead-split.lock"
)

// newSplitDir makes the temporary directory of a split. It first deletes those of splits that were killed, which can fill a disk.
func newSplitDir(parent string) (dir string, remove func(), err error) {
	if dir, err = os.MkdirTemp(parent, splitDirPrefix); err != nil {
		return "", nil, err
	}
	removeAbandoned(filepath.Dir(dir))
	lock, err := os.CreateTemp(dir, "")
	if err != nil {
		return "", nil, errors.Join(err, os.Remove(dir))
	}
	if tryLock(lock) { // without locks, the directory gets no mark, and no other split deletes it
		_ = os.Rename(lock.Name(), filepath.Join(dir, splitLockName))
	}
	return dir, func() {
		_ = os.RemoveAll(dir)
		_ = lock.Close()
	}, nil
}

// removeAbandoned ignores errors, such as those about the directories of other users.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, entry := range entries {
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), splitDirPrefix) {
			continue
		}
		dir := filepath.Join(parent, entry.Name())
		if lock, err := os.OpenFile(filepath.Join(dir, splitLockName), os.O_RDWR|syscall.O_NOFOLLOW, 0); err == nil {
			if tryLock(lock) {
				_ = os.RemoveAll(dir)
			}
			_ = lock.Close()
		}
	}
}

func tryLock(file *os.File) bool {
	return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
}
