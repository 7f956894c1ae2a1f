//go:build linux

package keydir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestWriteDuringPlacement: a file that the service writes after it was examined is neither replaced, removed, nor taken for right.
func TestWriteDuringPlacement(t *testing.T) {
	f := func(name string, isMissing bool, next func(*placement, entry) error) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, func(c *Config) {
				dir := filepath.Join(t.TempDir(), "acme")
				c.Locate = func([]byte) string { return dir }
			})
			p.write("photo", "old")
			p.cut()
			path := filepath.Join(p.elsewhere(), "photo")
			if isMissing {
				check(t, os.Remove(path))
			}
			placement, err := p.there.newPlacement(1, key, Leftovers{})
			check(t, err)
			defer placement.close()
			check(t, placement.removeWrong(), os.WriteFile(path, []byte("newer"), 0o644))
			err = next(placement, placement.stored.index.entries["photo"].entry)
			if content, _ := os.ReadFile(path); err == nil || string(content) != "newer" {
				t.Errorf("the file has %q, and the error is %v", content, err)
			}
		})
	}
	f("create", true, (*placement).create)
	f("finish", false, (*placement).finish)
	f("remove", false, func(p *placement, _ entry) error { return p.removeIf(true) })
}

// TestWriteDuringExamination: a file that was empty or outdated when it was listed is set aside, if the service writes it just then.
func TestWriteDuringExamination(t *testing.T) {
	for _, name := range []string{"empty", "outdated"} {
		p := newSharedPair(t)
		p.write("outdated", "old")
		p.cut()
		dir := p.elsewhere()
		p.write("outdated", "replaced")
		p.cut()
		check(t, os.WriteFile(filepath.Join(dir, "empty"), nil, 0o644))
		var kept []byte
		p.there.config.Warn = func(w api.FileWarning) { kept, _ = os.ReadFile(w.KeptAt) }
		placement, err := p.there.newPlacement(1, key, Leftovers{})
		check(t, err)
		listed, err := os.Lstat(filepath.Join(dir, name))
		check(t, err, os.WriteFile(filepath.Join(dir, name), []byte("a job's"), 0o644), placement.examine(name, listed))
		placement.close()
		if string(kept) != "a job's" {
			t.Errorf("%s: %q is set aside", name, kept)
		}
	}
}
