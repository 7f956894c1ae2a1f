package process

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/tests/wait"
)

// familyVariable has the test's binary be the parent of a Family with that name.
const familyVariable = "STEAD_TEST_FAMILY"

var discard = slog.New(slog.DiscardHandler)

func TestMain(m *testing.M) {
	RunHelper()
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
	defer family.Close()
	child := exec.Command("sh", "-c", `sleep 60 & setsid sh -c 'echo $0 $1 $$; exec sleep 60' $$ $! & wait`)
	child.Env, child.Stdout = []string{"PATH=" + os.Getenv("PATH")}, os.Stdout
	if _, err := family.Start(child, nil); err != nil {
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

// watchdogOf returns the watchdog of the Family with a name.
func watchdogOf(t *testing.T, name string) int {
	t.Helper()
	var pids []int
	wait.For(t, "a watchdog", func() bool {
		pids = slices.DeleteFunc(allPIDs(), func(pid int) bool {
			return !bytes.HasPrefix(readProc(pid, "cmdline"), []byte(watchdogName+"\x00"+name+"/"))
		})
		return len(pids) > 0
	})
	return pids[0]
}

// TestNoOrphans: whichever of the parent and its watchdog is killed, no process of a Family is left.
func TestNoOrphans(t *testing.T) {
	f := func(what string, kill func(t *testing.T, name string, parent *exec.Cmd, watchdog int)) {
		t.Run(what, func(t *testing.T) {
			name := rand.Text()
			parent, pids := startParent(t, name)
			kill(t, name, parent, watchdogOf(t, name))
			wait.For(t, "the end of all processes", func() bool { return !slices.ContainsFunc(pids, isRunning) })
		})
	}
	f("the parent", func(_ *testing.T, _ string, parent *exec.Cmd, _ int) { _ = parent.Process.Kill() })
	f("the watchdog, and later the parent", func(t *testing.T, name string, parent *exec.Cmd, watchdog int) {
		_ = syscall.Kill(watchdog, syscall.SIGKILL)
		wait.For(t, "the next watchdog", func() bool { return watchdogOf(t, name) != watchdog })
		_ = parent.Process.Kill()
	})
	f("both", func(t *testing.T, name string, parent *exec.Cmd, watchdog int) {
		_ = parent.Process.Signal(syscall.SIGSTOP) // so that it starts no other watchdog
		_ = syscall.Kill(watchdog, syscall.SIGKILL)
		_ = parent.Process.Kill()
		next, err := NewFamily(name, discard)
		if err != nil {
			t.Fatal(err)
		}
		next.Close()
	})
}
