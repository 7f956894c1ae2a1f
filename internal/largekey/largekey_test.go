package largekey

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestFinding(t *testing.T) {
	key := api.LargeKey{State: api.SizeKilled, Reason: "no room", Bytes: 3 << 20, Files: 2, Largest: "logs%2Fapp.log", LargestBytes: 2 << 20}
	const want = "was killed for its size: no room. It has 3.0 MiB in 2 files; the largest is logs/app.log, with 2.0 MiB"
	if got := Finding(key); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestRemedy(t *testing.T) {
	f := func(key api.LargeKey, start, end string) {
		t.Helper()
		key.Key = "acme"
		if got := Remedy(key); !strings.HasPrefix(got, start) || !strings.HasSuffix(got, end+": stead keys limit acme --bytes SIZE") {
			t.Errorf("%+v: %q", key, got)
		}
	}
	f(api.LargeKey{Largest: "logs%2Fapp.log"}, "if that file can go: stead keys rm acme logs/app.log ;", "the last room")
	f(api.LargeKey{Largest: "a", Fullest: "cache"}, "if that directory can go: stead keys rm acme --recursive cache ;", "the last room")
	f(api.LargeKey{Largest: "a", Cause: api.SizeCauseLimit}, "if that file can go", "raise its limit")
	f(api.LargeKey{Largest: "main.db", ByOneWrite: true}, "nothing if that write is unwanted", "the last room")
	f(api.LargeKey{}, "enlarge the disk", "the last room")

	if got := Remedy(api.LargeKey{Key: "acme", Cause: api.SizeCauseUnreplicated, Largest: "main.db"}); strings.Contains(got, "keys rm") {
		t.Errorf("for files that are not replicated: %q", got)
	}

	// An operator pastes the command, and a tenant has chosen the name.
	for _, name := range []string{"a b", "$(reboot)", "a;b", "--yes", "~", "*", "a\nb", "é"} {
		f(api.LargeKey{Largest: api.EncodeKey([]byte(name))}, "if that file can go: stead keys rm acme PATH ;", "the last room")
	}
}
