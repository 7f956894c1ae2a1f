package main

import (
	"flag"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"go.uber.org/goleak"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/topics"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

var update = flag.Bool("update", false, "rewrite the golden parts of testdata")

func TestMain(m *testing.M) {
	testscript.Main(withoutLeaks{m}, map[string]func(){
		"stead": func() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) },
	})
}

// withoutLeaks fails if goroutines outlive the tests. testscript.Main does not return, so goleak's own TestMain cannot follow it.
type withoutLeaks struct{ tests *testing.M }

func (w withoutLeaks) Run() (code int) {
	goleak.VerifyTestMain(w.tests, goleak.Cleanup(func(result int) { code = result }))
	return code
}

// TestScripts runs command lines with a fake control plane.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata",
		UpdateScripts:       *update,
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			control := httptest.NewServer(fakecontrol.Handler())
			env.Defer(control.Close)
			env.Setenv("STEAD_CONTROL", control.URL)
			env.Setenv("STEAD_ACTOR", "ann@desk")
			env.Setenv("GORACE", "atexit_sleep_ms=0") // a race detector's second at every command's end
			env.Setenv("GOGC", "800")                 // collections would take a quarter of a short command's CPU
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"code": exitCode},
	})
}

// exitCode runs a command line and compares its exit code: code 2 stead bogus.
func exitCode(ts *testscript.TestScript, negated bool, args []string) {
	if negated || len(args) < 2 {
		ts.Fatalf("usage: code CODE COMMAND...")
	}
	got := "0"
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		got = strings.TrimPrefix(err.Error(), "exit status ")
	}
	if got != args[0] {
		ts.Fatalf("exit code %s, want %s", got, args[0])
	}
}

func TestEveryCommandHasHelp(t *testing.T) {
	root, _ := rootCommand()
	var visit func(*cobra.Command)
	visit = func(command *cobra.Command) {
		path := strings.Fields(command.CommandPath())[1:]
		want := "Usage:"
		if topics.Is(command) {
			want = strings.TrimSpace(command.Long)
		}
		var out strings.Builder
		if code := run(append(path, "--help"), &out, &out); code != exit.CodeDone || !strings.Contains(out.String(), want) {
			t.Errorf("%s --help: exit code %d, printed\n%s", command.CommandPath(), code, out.String())
		}
		for _, child := range command.Commands() {
			visit(child)
		}
	}
	visit(root)
}

// TestServes: serves is true for servers, but not for other commands and the sidecar.
func TestServes(t *testing.T) {
	f := func(want bool, line string) {
		t.Helper()
		if got := serves(strings.Fields(line)); got != want {
			t.Errorf("stead %s: %v", line, got)
		}
	}
	f(true, "control --name c1")
	f(true, "proxy")
	f(true, "node --id n1 --listen 127.0.0.1:0")
	f(true, "sidecar --id n1 -- python3 app.py")
	f(false, "nodes drain n1")
	f(false, "dev")
	f(false, "nonsense")
	f(false, "")
}
