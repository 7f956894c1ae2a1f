package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/controlplane"
)

// fakeService is a service and its configuration. Its fields say what happens when it is opened and closed.
type fakeService struct {
	invalid, broken, failure, stuck error
	done                            chan struct{}
	closed                          bool
}

func (s *fakeService) Validate() error       { return s.invalid }
func (s *fakeService) Done() <-chan struct{} { return s.done }
func (s *fakeService) Err() error            { return s.failure }
func (s *fakeService) Ready() *api.Problem   { return nil }
func (s *fakeService) Close(ctx context.Context) error {
	s.closed = true
	if deadline, bounded := ctx.Deadline(); !bounded || time.Until(deadline) > time.Minute || ctx.Err() != nil {
		return errors.New("closed without a deadline")
	}
	return s.stuck
}

func TestServe(t *testing.T) {
	boom := errors.New("boom")
	f := func(service *fakeService, interrupt bool, wantErr string, wantClosed bool) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		command := &cobra.Command{}
		command.SetContext(ctx)
		service.done = make(chan struct{})
		if interrupt {
			cancel()
		} else {
			close(service.done)
		}
		err := Serve(command, &Flags{StopTimeout: time.Minute}, service, func(s *fakeService) (*fakeService, error) { return s, s.broken })
		got := ""
		if err != nil {
			got = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
		if got != wantErr || service.closed != wantClosed {
			t.Errorf("got %q, closed %v; want %q, %v", got, service.closed, wantErr, wantClosed)
		}
	}
	f(&fakeService{}, true, "", true)
	f(&fakeService{failure: boom}, false, "boom", true)
	f(&fakeService{stuck: boom}, true, "cannot stop cleanly: boom", true)
	f(&fakeService{failure: boom, stuck: boom}, false, "boom; cannot stop cleanly: boom", true)
	f(&fakeService{broken: boom}, true, "boom", false)
	f(&fakeService{invalid: boom}, true, "boom", false)
}

// TestLogOfLibraries: lines that libraries write to the standard logger have our format and level debug.
func TestLogOfLibraries(t *testing.T) {
	output, flags := log.Writer(), log.Flags()
	t.Cleanup(func() { log.SetOutput(output); log.SetFlags(flags) })
	f := func(level, want string) {
		t.Helper()
		var stderr bytes.Buffer
		if _, err := NewLogger(&stderr, level, LogJSON); err != nil {
			t.Fatal(err)
		}
		log.Printf("protocol error: %s", "a\nb")
		_, got, _ := strings.Cut(stderr.String(), `"level":`)
		if got != want {
			t.Errorf("at %s the log says %q", level, stderr.String())
		}
	}
	f("info", "")
	f("debug", `"DEBUG","msg":"protocol error: a\nb"}`+"\n")
}

// TestFinalFailures: the exit code tells a supervisor not to restart a server that an operator must decide about.
func TestFinalFailures(t *testing.T) {
	f := func(failure error, want int) {
		t.Helper()
		command := &cobra.Command{}
		command.SetContext(t.Context())
		service := &fakeService{failure: failure, done: make(chan struct{})}
		close(service.done)
		err := Serve(command, &Flags{StopTimeout: time.Minute, Final: controlplane.ErrRecovered}, service, func(s *fakeService) (*fakeService, error) { return s, nil })
		if got := exit.CodeOf(err); got != want {
			t.Errorf("%v: exit code %d, want %d", failure, got, want)
		}
	}
	f(nil, exit.CodeDone)
	f(errors.New("no such address"), exit.CodeFailed)
	f(api.NewProblem(api.CodeMemberNameKnown, "wiped; an operator may have it replaced"), exit.CodeFailed)
	f(fmt.Errorf("cannot join: %w", api.NewProblem(api.CodeNodeRemoved, "removed")), exit.CodeFinal)
	f(api.NewProblem(api.CodeNotAMember, "removed"), exit.CodeFinal)
	f(api.NewProblem(api.CodeStorageFailed, "damaged"), exit.CodeFinal)
	f(controlplane.ErrRecovered, exit.CodeFinal)
}
