package cluster

import (
	"os"
	"path/filepath"
	"testing"
)

// fillName is the file that fills a disk.
const fillName = "fill"

// FillDisk leaves no free space on the disk that SmallDisk has mounted at a directory.
func FillDisk(t testing.TB, dir string) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, fillName), os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := allocateFree(file); err != nil {
		t.Fatalf("cannot fill %s: %v", dir, err)
	}
	page := make([]byte, 4096)
	for err == nil {
		_, err = file.Write(page)
	}
}

// FreeDisk removes what FillDisk wrote.
func FreeDisk(t testing.TB, dir string) {
	t.Helper()
	if err := os.Remove(filepath.Join(dir, fillName)); err != nil {
		t.Fatal(err)
	}
}
