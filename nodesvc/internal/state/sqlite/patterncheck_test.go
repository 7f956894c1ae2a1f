package sqlite

import (
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
)

// TestPatternCheck: there is one warning if the first successful write has left no database.
func TestPatternCheck(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "there.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(pattern, requests string, want int) {
		t.Helper()
		parsed, err := dbpath.ParsePattern(filepath.Join(dir, pattern))
		if err != nil {
			t.Fatal(err)
		}
		var logs strings.Builder
		check := patternCheck{pattern: parsed, logger: slog.New(slog.NewTextHandler(&logs, nil))}
		for request := range strings.FieldsSeq(requests) {
			method, key, _ := strings.Cut(request, "/")
			status := 200
			if key == "" {
				status = 404
			}
			check.responded(method, status, nodesvc.Route{Key: []byte(key)})
		}
		if got := strings.Count(logs.String(), "no database after the first write"); got != want {
			t.Errorf("%s, %s: %d warnings, want %d\n%s", pattern, requests, got, want, logs.String())
		}
	}
	f("{key}.db", "GET/missing POST/", 0)
	f("{key}.db", "HEAD/missing OPTIONS/missing TRACE/missing", 0)
	f("{key}.db", "POST/there POST/missing", 0)
	f("{key}.db", "POST/missing POST/missing", 1)
	f("{key}/*.db", "PUT/there", 1)
}

// TestDatabaseWithUndecodedName: a write to a database that the service has named with percent signs is refused.
func TestDatabaseWithUndecodedName(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"ann%40x.org", "bob%40x.org", "bob@x.org", "100%25"} {
		if err := os.WriteFile(filepath.Join(dir, name+".db"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pattern, err := dbpath.ParsePattern(filepath.Join(dir, "{key}.db"))
	if err != nil {
		t.Fatal(err)
	}
	check := patternCheck{pattern: pattern}
	f := func(method, target, key, want string) {
		t.Helper()
		err := check.checkName(httptest.NewRequest(method, target, nil), nodesvc.Route{Key: []byte(key)})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), filepath.Join(dir, want)) {
			t.Errorf("%s %s: %v, want %q", method, target, err, want)
		}
	}
	f("POST", "/notes/ann%40x.org", "ann@x.org", "ann%40x.org.db")
	f("POST", "/notes?user=ann%40x.org&n=1", "ann@x.org", "ann%40x.org.db")
	f("POST", "/notes/100%25/items", "100%", "100%25.db")
	f("GET", "/notes/ann%40x.org", "ann@x.org", "")
	f("POST", "/notes/bob%40x.org", "bob@x.org", "")
	f("POST", "/notes/cy%40x.org", "cy@x.org", "")
	f("POST", "/notes/ann%2540x.org", "ann%40x.org", "")
	f("POST", "/notes/acme?next=%2F", "acme", "")
}
