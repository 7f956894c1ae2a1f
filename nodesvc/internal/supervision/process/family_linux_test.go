package process

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
	"github.com/stead-io/stead/tests/wait"
)

// familyVariable has the test's binary be the parent of a Family with that name.
const familyVariable = "STEAD_TEST_FAMILY"

var discard = slog.New(slog.DiscardHandler)

func TestMain(m *testing.M) {
	if name := os.Getenv(familyVariable); name != "" {
		beParent(name)
		return
	}
	goleak.VerifyTestMain(m)
}

// beParent starts a shell with a child in its group and one outside. It prints their ids, and returns when its input ends.
func beParent(name string) {
	family, err := NewFamily(name, discard)
	if err != nil {
		panic(err)
	}
	child := exec.Command("sh", "-c", `sleep 60 & setsid sh -c 'echo $0 $1 $$; sleep 60; :' $$ $! & wait`)
	child.Env, child.Stdout = []string{"PATH=" + os.Getenv("PATH")}, os.Stdout
	if _, err := family.Start(child, Isolation{}); err != nil {
		panic(err)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// startParent returns a process that runs beParent, and the three processes of its Family.
func startParent(t *testing.T, name string) (parent *exec.Cmd, pids []int) {
	if _, err := exec.LookPath("setsid"); err != nil {
		t.Skip("setsid is not installed")
	}
	parent = exec.Command(os.Args[0])
	parent.Env, parent.Stderr = append(os.Environ(), familyVariable+"="+name), os.Stderr
	input, _ := parent.StdinPipe()
	output, _ := parent.StdoutPipe()
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = input.Close(), parent.Wait() })
	pids = make([]int, 3)
	if _, err := fmt.Fscan(bufio.NewReader(output), &pids[0], &pids[1], &pids[2]); err != nil {
		t.Fatal(err)
	}
	return parent, pids
}

func isRunning(pid int) bool {
	s, exists := statusOf(pid)
	return exists && !s.isZombie
}

// TestNoOrphans: whichever of the parent and the reaper is killed, no process of a Family is left.
func TestNoOrphans(t *testing.T) {
	f := func(what string, kill func(t *testing.T, name string, parent *exec.Cmd, reaper int)) {
		t.Run(what, func(t *testing.T) {
			name := rand.Text()
			parent, pids := startParent(t, name)
			kill(t, name, parent, reaper.Below(parent.Process.Pid)[0])
			wait.For(t, "the end of all processes", func() bool { return !slices.ContainsFunc(pids, isRunning) })
		})
	}
	f("the parent", func(_ *testing.T, _ string, parent *exec.Cmd, _ int) { _ = parent.Process.Kill() })
	f("the reaper", func(_ *testing.T, _ string, _ *exec.Cmd, reaper int) { _ = syscall.Kill(reaper, syscall.SIGKILL) })
	f("both", func(t *testing.T, name string, parent *exec.Cmd, reaper int) {
		_ = parent.Process.Signal(syscall.SIGSTOP) // so that it does not notice
		_ = syscall.Kill(reaper, syscall.SIGKILL)
		_ = parent.Process.Kill()
		if _, err := NewFamily(name, discard); err != nil {
			t.Fatal(err)
		}
	})
}

// newFamily gives each family its own name. Otherwise two runs of a test at once would kill each other's processes.
func newFamily(t *testing.T) *Family {
	t.Helper()
	family, err := NewFamily(rand.Text(), discard)
	if err != nil {
		t.Fatal(err)
	}
	return family
}

// TestReaperKilledAtStart: the program may have children before the reaper has said that it runs. Some of the attempts get that order.
func TestReaperKilledAtStart(t *testing.T) {
	family := newFamily(t)
	input, silent, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer silent.Close()
	for range 10 {
		child := exec.Command("sh", "-c", `exec 4<&0; read line <&4 & kill -9 $PPID`)
		child.Stdin = input
		p, startErr := family.Start(child, Isolation{})
		if startErr == nil {
			p.members.Await(nil)
		}
		if count := killMarked(family.name + "/"); count > 0 {
			t.Fatalf("%d processes were left; the start: %v", count, startErr)
		}
	}
}

// startStray starts a shell whose grandchild is an orphan with its own session and no environment. That one runs script, and has $0.
func startStray(t *testing.T, script, zero string) (p *Process, stray int) {
	if _, err := exec.LookPath("setsid"); err != nil {
		t.Skip("setsid is not installed")
	}
	family := newFamily(t)
	ready, output, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer ready.Close()
	defer output.Close()
	child := exec.Command("sh", "-c", `(setsid env -i sh -c "$0" "$1" &); exec sleep 60`, script+"; echo $$; while :; do sleep 0.05; done", zero)
	child.Stdout = output
	if p, err = family.Start(child, Isolation{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	if _, err := fmt.Fscan(ready, &stray); err != nil {
		t.Fatal(err)
	}
	return p, stray
}

// TestStrayIsMember: it is paused, gets SIGTERM and its time, and goes before the sidecar when memory runs out.
func TestStrayIsMember(t *testing.T) {
	saved := filepath.Join(t.TempDir(), "saved")
	p, stray := startStray(t, `trap 'sleep 0.3; : >"$0"; exit' TERM`, saved)
	if score := string(readProc(stray, "oom_score_adj")); score != "1000\n" {
		t.Errorf("its score is %q", score)
	}
	wait.For(t, "a pause", func() bool { // a shell does not stop while its new child has not executed
		p.Signal(syscall.SIGCONT)
		p.Signal(syscall.SIGSTOP)
		return wait.Within(time.Second, func() bool { return strings.Contains(string(readProc(stray, "stat")), ") T ") })
	})
	p.Signal(syscall.SIGCONT)
	hasEnded := p.Terminate(t.Context(), wait.Limit)
	if _, err := os.Stat(saved); err != nil || !hasEnded {
		t.Error(hasEnded, err)
	}
}

// TestStrayIsKilled: one that ignores SIGTERM does not outlive its program.
func TestStrayIsKilled(t *testing.T) {
	p, stray := startStray(t, "trap '' TERM", "sh")
	if p.Terminate(t.Context(), 100*time.Millisecond) {
		t.Error("all count as ended")
	}
	p.Kill()
	wait.For(t, "its end", func() bool { return !isRunning(stray) })
}

// TestReaperReports: a command ends and fails to start as it would without a reaper.
func TestReaperReports(t *testing.T) {
	family := newFamily(t)
	f := func(want string, argv ...string) {
		t.Helper()
		p, err := family.Start(exec.Command(argv[0], argv[1:]...), Isolation{})
		if err == nil {
			<-p.Ended()
			p.Kill()
			err = p.Exit()
		}
		if !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v: %v", argv, err)
		}
	}
	f("with status 0", "sh", "-c", "sleep 60 & ! test -e /proc/$$/fd/3")
	f("exit status 3", "sh", "-c", "exit 3")
	f("signal: terminated", "sh", "-c", "kill $$")
	f("exec /no/such: no such file or directory", "/no/such")
}
