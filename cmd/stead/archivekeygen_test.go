package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/archive"
)

func TestArchiveKeygen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "archive.key")
	var out bytes.Buffer
	if code := run([]string{"archive", "keygen", path, "-o", "json"}, &out, &out); code != 0 {
		t.Fatalf("exit code %d: %s", code, &out)
	}
	text, _ := os.ReadFile(path)
	key, err := archive.LoadKey(path)
	if info, _ := os.Stat(path); err != nil || info.Mode() != 0o600 || !strings.Contains(out.String(), `"key_id":"`+key.ID()) {
		t.Errorf("%v, %v, %s", info, err, &out)
	}
	code := run([]string{"archive", "keygen", path}, &out, &out)
	if again, _ := os.ReadFile(path); code != 1 || !bytes.Equal(again, text) || strings.Contains(out.String(), key.Text()) {
		t.Errorf("the second time: exit code %d: %s", code, &out)
	}
	utf16 := strings.Join(strings.Split(key.Text()+"\r\n", ""), "\x00")
	for _, saved := range []string{key.Text(), "\ufeff" + key.Text() + "\r\n", "\xff\xfe" + utf16 + "\x00", "\xfe\xff\x00" + utf16} {
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if loaded, err := archive.LoadKey(path); err != nil || loaded != key {
			t.Errorf("%q: %v", saved, err)
		}
	}
}
