package site

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestWhyUnreachable(t *testing.T) {
	f := func(rules, key, want string) {
		t.Helper()
		got := WhyUnreachable(api.Settings{Keys: strings.Fields(rules)}, []byte(key))
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s, key %q: %q, want %q", rules, key, got, want)
		}
	}
	f("host:{key}.test", "acme", "")
	f("host:{key}.test", "Acme", `so use "acme"`)
	f("host:{key}.test", "<b>", "letters a-z")
	f("host:{key}.test", strings.Repeat("a", 63), "")
	f("host:{key}.test", strings.Repeat("a", 64), "up to 63")
	f("host:{key}.test header:X-Key", strings.Repeat("A", 64), "")
	f("host:{key}.test", "a-b_c", "")
	for _, key := range []string{"-x", "t-", "_dmarc"} {
		f("host:{key}.test", key, "only between them")
	}
	f("header:X-Key", "a ", "choose another name")
}
