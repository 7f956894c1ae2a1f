package forward

import "testing"

func TestMatchesPath(t *testing.T) {
	t.Parallel()
	f := func(listed, target string, want bool) {
		t.Helper()
		if got := matchesPath([]string{listed}, []byte(target)); got != want {
			t.Errorf("%q includes %q: %v", listed, target, got)
		}
	}
	f("/poll", "/poll", true)
	f("/poll", "/poll?x=/y", true)
	f("/poll", "/poll/a/b", true)
	f("/poll/", "/poll", true)
	f("/poll", "/polls", false)
	f("/poll", "/", false)
	f("/", "/x", true)
	f("/a/*/c", "/a/b/c", true)
	f("/a/*/c", "/a/b", false)
	f("/a/*/c", "*", false)
}
