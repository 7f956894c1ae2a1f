package dirstore

import (
	"path/filepath"
	"testing"
)

func FuzzReadEntry(f *testing.F) {
	f.Add(Entry{Path: "a/b", Kind: KindPlain, ID: 1, Target: "c"}.append(nil)[2:])
	f.Fuzz(func(t *testing.T, raw []byte) {
		if e, err := readEntry(raw); err == nil && (!filepath.IsLocal(e.Path) || len(e.append(nil)) != len(raw)+2) {
			t.Errorf("%+v", e)
		}
	})
}
