package archiveexport

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	f := func(key, want string) {
		t.Helper()
		if name := nameOf([]byte(key)); name != want {
			t.Errorf("%q has the name %q, not %q", key, name, want)
		}
	}
	f("acme", "acme")
	f("zoë@example.com", "zoë@example.com")
	f("../x", "%2E.%2Fx")
	f("50%\x00\xff\n", "50%25%00%FF%0A")
	f("acme.db", "acme%2Edb")
	f("acme.databases", "acme%2Edatabases")
	f("acme.alarms.json", "acme.alarms%2Ejson")
	f(strings.Repeat("x", elementMax)+"..", strings.Repeat("x", elementMax)+"%/%2E.")
}

func FuzzNamesAreLocalAndReversible(f *testing.F) {
	for _, key := range []string{"a", "..", "%/", "a.db-wal", strings.Repeat("/", 1024), strings.Repeat("\U000e0001.", 200)} {
		f.Add([]byte(key))
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		name := nameOf(key)
		if back, err := url.PathUnescape(strings.ReplaceAll(name, "%/", "")); err != nil || back != string(key) {
			t.Fatalf("%q has the name %q, which stands for %q: %v", key, name, back, err)
		}
		if len(key) > 0 && (!filepath.IsLocal(name) || filepath.Clean(name) != name) {
			t.Fatalf("%q has the name %q", key, name)
		}
		for element := range strings.SplitSeq(name, "/") {
			if len(element+suffixAlarms) > 255 {
				t.Fatalf("%q has an element of %d bytes", key, len(element))
			}
		}
	})
}
