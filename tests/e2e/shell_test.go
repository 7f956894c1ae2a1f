//go:build e2e && linux

package e2e

import (
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/creack/pty"
	"golang.org/x/term"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// screen is an operator's terminal, in which a command runs.
type screen struct {
	t            *testing.T
	command      *exec.Cmd
	keyboard     *os.File
	checkRestore func()

	mu    sync.Mutex
	shown []byte
}

func runOnScreen(t *testing.T, command *exec.Cmd) *screen {
	keyboard, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	s := &screen{t: t, command: command, keyboard: keyboard}
	before, _ := term.GetState(int(tty.Fd()))
	s.checkRestore = func() {
		if after, err := term.GetState(int(tty.Fd())); err != nil || *after != *before {
			t.Error("the terminal is not restored", err)
		}
	}
	_ = pty.Setsize(keyboard, &pty.Winsize{Rows: 30, Cols: 100})
	command.Stdin, command.Stdout, command.Stderr, command.SysProcAttr = tty, tty, tty, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	var copying sync.WaitGroup
	copying.Go(func() { _, _ = io.Copy(s, keyboard) })
	t.Cleanup(func() {
		_, _ = command.Process.Kill(), tty.Close()
		copying.Wait()
		keyboard.Close()
		t.Logf("%q", s.shown)
	})
	s.press("", "idle minutes undo them")
	s.press("", "ready> ")
	return s
}

func (s *screen) Write(data []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shown = append(s.shown, data...)
	return len(data), nil
}

// press types keys, and waits until the screen has a text.
func (s *screen) press(keys, text string) {
	s.t.Helper()
	_, _ = s.keyboard.WriteString(keys)
	wait.For(s.t, text, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return strings.Contains(string(s.shown), text)
	})
}

func (s *screen) wantExit(code int) {
	s.t.Helper()
	if err := s.command.Wait(); s.command.ProcessState.ExitCode() != code {
		s.t.Errorf("%v, want exit code %d", err, code)
	}
	s.checkRestore()
}

// TestShell: stead keys exec -it in a terminal, with TLS and a sandbox.
func TestShell(t *testing.T) {
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, TLS: true, State: api.StateManaged, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	node := c.RunNode(t, "n1", cluster.Binary(t), slices.Concat([]string{"sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
		"--data-dir", c.Dir("n1"), "--ttl", "1m", "--per-key", "--allow-exec", "--sandbox"}, c.TLSArgs(transport.RoleNode, "n1"), []string{"--", "true", "{port}"})...)
	c.Settle()
	keys := func(args ...string) *exec.Cmd {
		command := exec.Command(cluster.Binary(t), append([]string{"keys"}, args...)...)
		command.Env = append(c.Environment(), "TERM=vt100")
		return command
	}
	want := func(command *exec.Cmd, input, text string) {
		t.Helper()
		command.Stdin = strings.NewReader(input)
		if output, err := command.CombinedOutput(); !strings.Contains(string(output), text) {
			t.Fatalf("%v: %v, %s, want %s", command.Args, err, output, text)
		}
	}
	shell := func() *screen { return runOnScreen(t, keys("exec", "-it", "acme", "--", "env", "PS1=ready> ", "sh")) }
	want(keys("create", "acme"), "", "acme")
	want(keys("exec", "-t", "acme", "--", "sh"), "", "-t needs a terminal")
	want(keys("exec", "-i", "acme", "--", "wc", "-c"), strings.Repeat("x", 1<<20), "1048576")

	s := shell()
	s.press("echo $TERM $PWD $(stty size) > /dev/tty\n", "vt100 /data 30 100")
	_ = pty.Setsize(s.keyboard, &pty.Winsize{Rows: 40, Cols: 120})
	s.press("while [ \"$(stty size)\" = '30 100' ]; do sleep 0.1; done; stty size\n", "40 120")
	s.press("sh -c 'echo job $((1+1)); exec sleep 1000'\n", "job 2")
	s.press("\x1a", "Stopped")
	s.press("touch kept; kill -9 %1; fg; exit 3\n", "")
	s.wantExit(3)

	s = shell()
	s.press("touch lost; echo $((2+2)) files\n", "4 files")
	_ = s.command.Process.Signal(syscall.SIGHUP)
	s.wantExit(1)
	want(keys("restart", "acme"), "", "restarted") // the node may not have noticed yet

	s = shell()
	s.press("touch lost; echo $((2+2)) files\n", "4 files")
	node.Kill()
	s.wantExit(1)
	node.Start()
	c.Settle()
	want(keys("exec", "acme", "--", "sh", "-c", "echo [ * ]"), "", "[ kept ]")
}
