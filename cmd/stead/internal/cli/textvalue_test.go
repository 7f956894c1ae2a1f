package cli

import "testing"

func TestParseValue(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got, err := ParseValue(text); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	f("", "")
	f(" # none", "")
	f(" a#b ", "a#b")
	f("#a", "#a")
	f(" a b # c # d", "a b")
	f(` "a # b" # c`, "a # b")
	f(` '"a"'`, `"a"`)
	f(`it's`, "it's")
}
