package process

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// TestGuests runs commands beside a program, with each kind of isolation.
func TestGuests(t *testing.T) {
	for _, kind := range []string{"plain", "confined", "sandbox", "confined sandbox", "image", "image as process 1"} {
		t.Run(kind, func(t *testing.T) {
			i := imageOf(t, []string{"sh", "sleep", "cat", "grep"})
			dir, isImage := i.Data, strings.Contains(kind, "image")
			i.Root.IsFirst = kind == "image as process 1"
			if !isImage {
				i.Root, i.Sandbox, i.Confine = nil, strings.Contains(kind, "sandbox"), strings.Contains(kind, "confined")
			}
			if err := CheckConfinement(); err != nil && i.Confine {
				t.Skip(err)
			}
			if i.Sandbox {
				dir = SandboxTemporary
			}
			testGuests(t, i, func(script string) *exec.Cmd {
				child := scriptInImage(script)
				child.Path, child.Dir = "/bin/sh", dir
				return child
			})
		})
	}
}

func testGuests(t *testing.T, i Isolation, command func(script string) *exec.Cmd) {
	const guards = `grep -E '^(Seccomp_filters|CapEff|NoNewPrivs|SigIgn)|^[0-9]+$' -h /proc/self/status /proc/self/oom_score_adj`
	child := command(guards + " > guards; echo ready; exec sleep 600")
	lines := pipeOf(t, child)
	p, err := startAlone(t, child, i)
	if err != nil {
		t.Fatal(err)
	}
	wantLine(t, lines, "ready")
	start := func(script, want string) *Guest {
		t.Helper()
		child := command(script)
		lines := pipeOf(t, child)
		g, err := p.StartGuest(t.Context(), child)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(g.Kill)
		wantLine(t, lines, want)
		return g
	}

	waiting := start("echo waits; exec sleep 600", "waits")
	g := start(`test "$(cat guards)" = "$(`+guards+`)"; sleep 600 & echo /proc/self/fd/[3-7]; exit 3`, "/proc/self/fd/3")
	<-g.Ended()
	wantExit(t, g.Err(), 3<<8)
	g.Kill()
	wait.For(t, "the end of the guest's background process", func() bool { return len(p.others()) == 1 })
	waiting.Kill()
	wantExit(t, waiting.Err(), syscall.WaitStatus(syscall.SIGKILL))
	wait.For(t, "the end of the guest", func() bool { return len(p.members.List())-p.Zombies() == 1 })

	if missing := command(""); !i.Confine {
		missing.Path = "/missing"
		pipeOf(t, missing)
		if _, err := p.StartGuest(t.Context(), missing); err == nil || !strings.Contains(err.Error(), "exec /missing: no such file") {
			t.Errorf("a command that does not exist: %v", err)
		}
	}
	last := start("echo waits; exec sleep 600", "waits")
	if p.HasEnded() {
		t.Error("the program has ended with a guest")
	}
	p.Kill()
	<-last.Ended()
	wantExit(t, last.Err(), syscall.WaitStatus(syscall.SIGKILL))
}
