package daemon

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestNodeArchiveFlags(t *testing.T) {
	f := func(args, want string) {
		t.Helper()
		var flags nodeArchiveFlags
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.add(set)
		err := set.Parse(strings.Fields(args))
		if err == nil {
			_, err = flags.read()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
	f("", "")
	f("--archive-key-file k --archive-hold 64KiB", "")
	f("--archive-hold 4", "no size")
	f("--archive-hold -1GiB", "no size")
	f("--archive-credentials-file c", "need --archive-key-file")
	f("--archive-key-file k --archive-credentials-file missing", "credentials in missing")
	f("--archive-key-file k --archive-credentials-file c --archive-metadata-credentials", "not from both")
}
