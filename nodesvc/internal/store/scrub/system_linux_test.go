package scrub

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func newMapped(t *testing.T) (file vfs.File, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "receipts")
	file, err := vfs.Default.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	return mapped(file), path
}

func TestMappedFileGrows(t *testing.T) {
	file, path := newMapped(t)
	var want []byte
	for i := 0; len(want) < 5*mappedRoom; i++ {
		part := bytes.Repeat([]byte{byte(i)}, 1+i%999)
		if _, err := file.Write(part); err != nil {
			t.Fatal(err)
		}
		want = append(want, part...)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(got, want) {
		t.Errorf("the open file lacks what was written: %v", err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the closed file has %d bytes, want %d: %v", len(got), len(want), err)
	}
}

func TestMappedFileThatWasCutOff(t *testing.T) {
	file, path := newMapped(t)
	defer file.Close()
	if _, err := file.Write([]byte("first")); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := file.Write([]byte("second")); err == nil {
		t.Error("no error")
	}
}
