package datadir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIdentityHasACopy(t *testing.T) {
	path := t.TempDir()
	d, err := Open(path, "n0", LayoutSlots)
	if err == nil {
		err = errors.Join(os.Mkdir(d.File(LogName), 0o700), d.SetHasLog(true))
		d.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	f := func(name string, damage func(content []byte) []byte) {
		t.Helper()
		content, _ := os.ReadFile(filepath.Join(path, IdentityName))
		if err := os.Remove(filepath.Join(path, IdentityName)); err == nil && damage != nil {
			_ = os.WriteFile(filepath.Join(path, IdentityName), damage(content), 0o600)
		}
		next, err := Open(path, "n0", LayoutSlots)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		next.Close()
		if next.Identity.StoreID != d.Identity.StoreID || next.Identity.Boot != d.Identity.Boot+1 || next.Damage == nil {
			t.Errorf("%s: %+v after %+v, damage %v", name, next.Identity, d.Identity, next.Damage)
		}
		d = next
	}
	f("a flipped bit", func(content []byte) []byte { return bytes.Replace(content, []byte(`"n0"`), []byte(`"n1"`), 1) })
	f("the half", func(content []byte) []byte { return content[:len(content)/2] })
	f("the loss", nil)
}
