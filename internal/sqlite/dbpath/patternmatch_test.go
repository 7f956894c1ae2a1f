package dbpath

import "testing"

func TestLocal(t *testing.T) {
	databases, err := ParsePattern("/data/{key}/*.db")
	if err != nil {
		t.Fatal(err)
	}
	f := func(pattern, path string, want bool) {
		t.Helper()
		if local, err := ParseLocal(databases, []string{pattern}); err != nil || local.Has(path) != want {
			t.Errorf("%s has %s: got %t (%v)", pattern, path, !want, err)
		}
	}
	f("*.log", "/data/ann/deep/app.log", true)
	f("cache/", "/data/ann/cache/a/b", true)
	f("{key}/tmp.db", "/data/ann/tmp.db", true)
	f("{key}/tmp.db", "/data/ann/deep/tmp.db", false)
	f("/data/ann", "/data/ann/main.db", true)
	f("ann", "/data/anna/main.db", false)
	f("data", "/data/ann/main.db", false)
	for _, invalid := range []string{"", "[", "..", "/elsewhere", "*", "*.db"} {
		if _, err := ParseLocal(databases, []string{invalid}); err == nil {
			t.Errorf("%q is accepted", invalid)
		}
	}
}
