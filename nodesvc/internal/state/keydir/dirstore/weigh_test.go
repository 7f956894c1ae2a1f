package dirstore

import (
	"fmt"
	"testing"
)

func TestWeigh(t *testing.T) {
	f := func(database int64, dir string, files int, largest, fullest string) {
		t.Helper()
		index := Index{Entries: map[string]Listed{"main.db": {Entry: Entry{Path: "main.db", Size: database}}}}
		for i := range files {
			path := fmt.Sprintf("%s/%d/file", dir, i)
			index.Entries[path] = Listed{Path: path, Size: 10}
		}
		if got := index.Weigh(); got.Largest != largest || got.Fullest != fullest || got.Files != files+1 {
			t.Errorf("%+v", got)
		}
	}
	f(0, "", 0, "", "")
	f(100<<20, "var/cache", 1000, "main.db", "")
	f(1<<20, "var/cache", 1000, "main.db", "var%2Fcache")
	f(0, "few", 3, "few%2F0%2Ffile", "")
}
