package pathpattern

import (
	"strings"
	"testing"
)

func TestCovers(t *testing.T) {
	f := func(pattern Pattern, covered, others string) {
		t.Helper()
		for names, want := range map[string]bool{covered: true, others: false} {
			for name := range strings.FieldsSeq(names) {
				if pattern.Covers(name) != want {
					t.Errorf("%q covers %q: want %v", pattern, name, want)
				}
			}
		}
	}
	f("cache/", "cache cache/a a/cache/b", "caches a/b")
	f("*.log", "a.log a/.log a.log/b", "a.logs")
	f("./cache", "cache/a", "a/cache")
	f("data/*/tmp", "data/a/tmp/b", "data/tmp data/a/b/tmp a/data/a/tmp")
	f("a*[", "", "a a[ ab")

	// In these, doublestar would disagree.
	f("data/**/tmp", "data/a/tmp", "data/tmp data/a/b/tmp")
	f("data/**", "data/a/b", "data")
	f("*.{a,b}", "x.{a,b}", "x.a")
	f("[!a]", "! a", "b")
	f("[a-Z]", "", "a")
	f("caf\xe9", "caf\xe9", "caf\xe8")
}

func TestIgnored(t *testing.T) {
	var ignored Ignored
	for _, line := range []string{"# a", "", "*.{log,tmp}", "!keep.log", "/top", "dir/", "docs/**"} {
		if !ignored.Add(line) {
			t.Errorf("%q is refused", line)
		}
	}
	if ignored.Add("a[") {
		t.Error("an open bracket is accepted")
	}
	isDirectory := func(name string) bool { return name == "a/dir" }
	for name, want := range map[string]bool{
		"a/b.log": true, "b.tmp": true, "a/keep.log": false, "top": true, "a/top": false, "a/dir": true, "dir": false, "docs": false, "docs/a/b": true,
	} {
		if ignored.Has(name, isDirectory) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}
