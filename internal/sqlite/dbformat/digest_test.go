package dbformat

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestDigest checks what makes two databases differ.
func TestDigest(t *testing.T) {
	pages := make([]byte, 3*512)
	copy(pages, "SQLite format 3\x00\x02\x00")
	f := func(change func(pages []byte)) Digest {
		t.Helper()
		changed := bytes.Clone(pages)
		change(changed)
		path := filepath.Join(t.TempDir(), "x.db")
		if err := os.WriteFile(path, changed, 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		content, err := NewWholeFile(file)
		if err != nil {
			t.Fatal(err)
		}
		digest, err := DigestOf(content, nil)
		if err != nil {
			t.Fatal(err)
		}
		return digest
	}
	same := f(func([]byte) {})
	if f(func(pages []byte) { SetLogMode(pages, true); pages[24]++; pages[95]++; pages[96]++ }) != same {
		t.Error("how the file was written makes a difference")
	}
	for _, at := range []int{28, 40, 100, 512, 3*512 - 1} {
		if f(func(pages []byte) { pages[at]++ }) == same {
			t.Errorf("byte %d makes no difference", at)
		}
	}
	if parsed, err := ParseDigest(same.String()); err != nil || parsed != same {
		t.Errorf("%s: %s %v", same, parsed, err)
	}
	for _, text := range []string{"", "ab", same.String() + "00", "x" + same.String()[1:]} {
		if _, err := ParseDigest(text); err == nil {
			t.Errorf("%q is a digest", text)
		}
	}
}
