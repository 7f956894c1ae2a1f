package setup

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
)

// answeringSession responds to its scripts with the lines of outputs in turn, each "CODE:STDOUT:STDERR".
func answeringSession(outputs ...string) *session {
	var responses strings.Builder
	for _, output := range outputs {
		fields := strings.Split(output, ":")
		fmt.Fprintf(&responses, "stead-setup:%s:%s:%s\n", fields[0], encode(fields[1]), encode(fields[2]))
	}
	return &session{shell: &shell{requests: discardCloser{io.Discard}}, responses: bufio.NewScanner(strings.NewReader(responses.String()))}
}

type discardCloser struct{ io.Writer }

func (discardCloser) Close() error { return nil }

func TestRestartWaitsForRooms(t *testing.T) {
	f := func(want string, outputs ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var said strings.Builder
			options := &Options{Timeout: time.Minute, DrainTimeout: 3 * drainInterval / 2, Stderr: &said}
			machine := answeringSession(outputs...)
			a := &applier{options: options, fleet: &fleet{options: options, sessions: map[string]*session{"m1": machine}}}
			err := a.follow(t.Context(), plan.Step{Machine: "m1", Drain: "drain", Scripts: []string{"restart"}}, nil)
			if got := fmt.Sprint(said.String(), err); !strings.HasSuffix(got, want) || machine.responses.Scan() {
				t.Errorf("after %q: %q, want %q and a script for each response", outputs, got, want)
			}
		})
	}
	const busy, drained, restarted = "0:2 slots:", "0::", "0::"
	f("<nil>", drained, restarted)
	f("for rooms to end: 2 slots\n<nil>", "75::no leader", busy, drained, restarted)
	f("the restart ends their rooms\n<nil>", busy, busy, busy, restarted)
	f("no other node\n<nil>", "0::no other node", restarted)
	f("broken", busy, "1::broken")
}
