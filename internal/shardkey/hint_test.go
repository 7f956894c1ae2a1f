package shardkey

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestHint(t *testing.T) {
	f := func(rules, want string, keys ...string) {
		t.Helper()
		parsed, problem := api.ParseKeyRules(strings.Fields(rules))
		if problem != nil {
			t.Fatal(problem)
		}
		for _, key := range keys {
			got := "no hint"
			if hint := Hint(parsed, []byte(key)); hint != nil {
				got = hint.Likely
			}
			if got != want {
				t.Errorf("%q with %s: got %q, want %q", key, rules, got, want)
			}
		}
	}
	f("host:{key}.example.com", "no hint", "ann", "a-1")
	f("host:{key}.example.com", "ann", "Ann", "ann ", "ann.example.com", "ANN.example.com:8080")
	f("host:{key}.example.com", "", "ann@example.org", "a.b")
	f("host:{key}.example.com host:{key...}.example.org", "no hint", "a.b")
	f("host:{key}.example.com header:X-Key", "no hint", "Ann")
	f("header:X-Key path:/kv/{key}", "acme", "/kv/acme", "/acme", "acme/")
	f("header:X-Key path:/kv/{key}", "no hint", "Acme", "a/b", "/")
	f("path:/{key}/{rest...}", "acme", "/acme", "/acme/notes/7")
	f("path:/files/{key...}", "no hint", "a/b/", "/a")
	f("header:X-Key", "no hint", "/acme")
	f("path:/kv/{key} url", "no hint", "example.com/")
}
