package slotlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

const logSize = 1 << 20

// A small record costs a page, also in a file that has had large records, and in one that a check has read.
func TestSmallSyncWritesOnePage(t *testing.T) {
	for _, isChecked := range []bool{false, true} {
		t.Run(fmt.Sprint("checked=", isChecked), func(t *testing.T) {
			file, path := reusedLog(t)
			defer file.Close()
			if isChecked {
				readUncached(t, path)
			}
			writeSynced(t, file, logSize/2) // Linux reads further ahead as a reader goes on
			if bytes := costOfSmallSync(t, file); bytes > 2*os.Getpagesize() {
				t.Errorf("Linux counts %d bytes for each sync", bytes)
			}
		})
	}
}

// reusedLog returns a write-ahead log that lies over one with large records.
func reusedLog(t *testing.T) (file vfs.File, path string) {
	files, dir := fillingFS{vfs.Default}, t.TempDir()
	oldPath, path := filepath.Join(dir, "000001.log"), filepath.Join(dir, "000002.log")
	old, err := files.Create(oldPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	writeSynced(t, old, logSize)
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	file, err = files.ReuseForWrite(oldPath, path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	return file, path
}

func writeSynced(t *testing.T, file vfs.File, size int) {
	_, err := file.Write(make([]byte, size))
	if err := errors.Join(err, file.SyncData()); err != nil {
		t.Fatal(err)
	}
}

func readUncached(t *testing.T, path string) {
	file, err := scrub.OpenUncached(vfs.Default, path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(io.Discard, file)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// costOfSmallSync returns how many bytes Linux counts as written for a small record, on average.
func costOfSmallSync(t *testing.T, file vfs.File) int {
	const count = 50
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := writtenByThread(t)
	for range count {
		writeSynced(t, file, 100)
	}
	return (writtenByThread(t) - before) / count
}

func writtenByThread(t *testing.T) (bytes int) {
	counters, err := os.ReadFile("/proc/thread-self/io")
	if err != nil {
		t.Skip("this kernel does not count writes: ", err)
	}
	_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes: ")
	if _, err := fmt.Sscan(rest, &bytes); err != nil {
		t.Fatal(err)
	}
	return bytes
}
