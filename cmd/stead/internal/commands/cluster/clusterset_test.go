package cluster

import (
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func TestDirectSize(t *testing.T) {
	f := func(text string, want int64, shown string) {
		t.Helper()
		size, err := directSize(text)
		if err != nil || *size != want {
			t.Errorf("%q: got %v, %v, want %d", text, size, err, want)
			return
		}
		if got := output.Size(want); got != shown {
			t.Errorf("%d is shown as %s, want %s", want, got, shown)
		}
		if again, err := directSize(shown); err != nil || *again != want {
			t.Errorf("%s is read as %v, %v, want %d", shown, again, err, want)
		}
	}
	f("8MiB", 8<<20, "8MiB")
	f("8 mib", 8<<20, "8MiB")
	f("8388608", 8<<20, "8MiB")
	f("8MB", 8_000_000, "8MB")
	f("8m", 8_000_000, "8MB")
	f("1.5GiB", 3<<29, "1536MiB")
	f("1 TiB", 1<<40, "1TiB")
	f("65537", 65537, "65537B")
	f("off", 0, "0B")
	f("0", 0, "0B")
	for _, text := range []string{"on", "-8MiB", "8 apples", "MiB", "9000000000000000000000", "8EiB", "1e9"} {
		if size, err := directSize(text); err == nil {
			t.Errorf("%q is read as %d", text, *size)
		}
	}
}
