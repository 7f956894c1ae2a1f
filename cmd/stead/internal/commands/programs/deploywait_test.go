package programs

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// TestPostponedReleaseIsNotBlamed: a key that keeps the former release for lack of room says nothing about the new one.
func TestPostponedReleaseIsNotBlamed(t *testing.T) {
	command := new(cobra.Command)
	command.SetErr(io.Discard)
	r := &rollout{session: connection.NewSession(command, nil, output.AsTable), name: "notes"}
	f := func(failed []api.FailedStart, before releasecall.Count, wantError, wantAdvice string) {
		t.Helper()
		tried := triedKeys{release: 2}
		tried.add(triedKey{key: "ann", settings: api.KeySettings{Release: 1, Failed: failed}})
		got := r.judge(tried, before)
		if got == nil || !strings.Contains(got.Error(), wantError) || !strings.Contains(exit.NextStep(got), wantAdvice) {
			t.Errorf("got %v with the advice %q, want %q and %q", got, exit.NextStep(got), wantError, wantAdvice)
		}
	}
	f(nil, releasecall.Count{Due: 1}, "postponed it for 1 key", "stead doctor")
	f([]api.FailedStart{{Release: 1}}, releasecall.Count{Due: 1}, "postponed it for 1 key", "stead doctor")
	f([]api.FailedStart{{Release: 2}}, releasecall.Count{Due: 1}, "has not started for 1 key", "stead programs rollback notes")
	f(nil, releasecall.Count{Failed: 1}, "has not started for 1 key", "stead programs rollback notes")
}
