package alarms

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// TestOddKeysInOutput: tables stay aligned, and advice can be pasted into a shell.
func TestOddKeysInOutput(t *testing.T) {
	long := strings.Repeat("k", 100)
	list := alarmTable([]api.Alarm{{Key: long, Name: "a", Error: "two\tcells"}, {Key: "-x", Name: "b"}, {Key: "c", Name: "c"}})
	var table output.Table
	list(&table)
	var out strings.Builder
	if err := table.Write(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{" " + long + "           a     ", "two cells\n", " --hex 2d78  b     ", " c           c     "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
	f := func(key, want string) {
		t.Helper()
		if got := ListAdvice([]byte(key)); got != "stead alarms "+want {
			t.Errorf("%q: %s", key, got)
		}
	}
	f("acme", "--key acme")
	f("it's", `--key 'it'\''s'`)
	f("\x00", "--hex --key 00")
}
