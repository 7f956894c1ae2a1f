package process

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/tests/wait"
)

func firstOf(t *testing.T, programs []string, more ...string) Isolation {
	i := imageOf(t, programs, more...)
	i.Root.IsFirst = true
	return i
}

// startFirst returns when the command has printed "ready".
func startFirst(t *testing.T, child *exec.Cmd, i Isolation) (*Process, *bufio.Scanner) {
	t.Helper()
	lines := pipeOf(t, child)
	p, err := startAlone(t, child, i)
	if err != nil {
		t.Fatal(err)
	}
	wantLine(t, lines, "ready")
	return p, lines
}

// TestFirstSeesOnlyItself: it has its own /proc, and neither more privileges nor more mounts than another image's program.
func TestFirstSeesOnlyItself(t *testing.T) {
	const script = `echo $$ $PPID /proc/[0-9]* > /proc/1/fd/2; grep -c '^Cap.*0000000000000000$' /proc/1/status; echo /proc/1/fd/?
		chown 33 /tmp; test ! -e /dev/proc; test ! -e /../proc/2; test ! -w /proc/sys/kernel/core_pattern; test ! -w /proc/sysrq-trigger
		grep -c ' / /[^ ]* .* - proc ' /proc/1/mountinfo; pwd`
	for _, uid := range []int{1000, 0} {
		for _, links := range [][]string{nil, {"dev->/", "proc->/", "sys->/dev"}} {
			i := firstOf(t, []string{"sh", "grep", "chown"}, layers.Of(t, links...))
			i.Root.UID = uid
			child := scriptInImage(script)
			child.Dir = "/app"
			wantOutput(t, child, i, "1 0 /proc/1 5 /proc/1/fd/0 /proc/1/fd/1 /proc/1/fd/2 /proc/1/fd/3 1 /app")
		}
	}
}

func TestFirstHasRandomChildren(t *testing.T) {
	ids := make(map[string]bool)
	for range 3 {
		_, lines := startFirst(t, scriptInImage(`echo ready; sh -c 'echo $$'`), firstOf(t, []string{"sh"}))
		lines.Scan()
		ids[lines.Text()] = true
	}
	if len(ids) == 1 {
		t.Errorf("each start has the same id: %v", ids)
	}
}

func TestFirstThatCannotStart(t *testing.T) {
	for path, want := range map[string]string{"sh": "cannot find it in PATH=/bin", "/file": "exec /file: permission denied"} {
		_, err := startAlone(t, &exec.Cmd{Path: path, Args: []string{path}, Env: []string{"PATH=/bin"}}, firstOf(t, nil, layers.Of(t, "file=")))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// TestFirstFromOutside: the sidecar finds and pauses process 1, and counts its zombies. Its end is that of all.
func TestFirstFromOutside(t *testing.T) {
	const script = `echo ready; sleep 600 & until read name < /proc/1/comm; test $name = sleep; do :; done & exec sleep 601`
	p, _ := startFirst(t, scriptInImage(script), firstOf(t, []string{"sh", "sleep"}))
	wait.For(t, "a zombie", func() bool { return p.Zombies() == 1 })
	// exec changes the name of a process before it gives it the new arguments.
	wait.For(t, "the arguments of process 1", func() bool { return string(readProc(p.PID(), "cmdline")) == "sleep\x00601\x00" })
	if usage := p.Usage(1 << 30); usage.Processes != 3 {
		t.Errorf("the program uses %+v", usage)
	}
	for _, step := range []struct {
		signal syscall.Signal
		state  string
	}{{syscall.SIGSTOP, "T"}, {syscall.SIGCONT, "S"}} {
		p.Signal(step.signal)
		for _, pid := range append(p.others(), p.PID()) {
			wait.For(t, "state "+step.state, func() bool { return fieldOf(readProc(pid, "status"), "State")[0] == step.state })
		}
	}
	p.signalFirst(syscall.SIGKILL)
	p.AwaitAll(t.Context())
	wantExit(t, p.Exit(), syscall.WaitStatus(syscall.SIGKILL))
}

// TestFirstStops: no kind of process 1 needs its time limit, and each gets to save what it wants to.
func TestFirstStops(t *testing.T) {
	const idle = "echo ready; while :; do sleep 1 & wait; done"
	const server = `sh -c 'trap "sleep 0.2; echo saved; exit 0" TERM; ` + idle + `'`
	const node = `exec node -e 'setInterval(() => {}, 1e3); %s; console.log("ready")'`
	f := func(name, program string, signal syscall.Signal, script string, want ...string) {
		t.Run(name, func(t *testing.T) {
			i := firstOf(t, []string{"sh", "sleep", program}, modulesOf(t, program))
			i.Root.StopSignal = signal
			p, lines := startFirst(t, scriptInImage(script), i)
			if program == "node" || program == "php" { // a write that is still under way would look like that of a handler
				wait.For(t, "the end of its start", func() bool { return !p.IsWorking() })
			}
			if !p.Terminate(t.Context(), 30*time.Second) {
				t.Fatal("it has not ended")
			}
			for _, line := range want {
				wantLine(t, lines, line)
			}
		})
	}
	f("no handler", "sh", 0, "echo ready; exec sleep 600")
	f("busy", "sh", 0, "echo ready; while :; do :; done")
	f("forking", "bash", 0, "exec bash -c 'echo ready; while :; do sleep 0; done' 2> /dev/null")
	f("handler", "sh", syscall.SIGUSR1, `trap 'sleep 0.2; echo saved; exit' USR1; `+idle, "saved")
	f("handler of another signal", "sh", syscall.SIGWINCH, "exec "+server, "saved")
	f("script", "sh", 0, server+"; echo last", "saved", "last")
	f("daemon", "sh", 0, server+" & exec sleep 600", "saved")
	f("script that ends with a quicker child", "sh", 0, "sleep 600 & quick=$!; "+server+" & wait $quick", "saved")
	f("init", "tini", syscall.SIGUSR1, `exec tini -- sh -c 'trap "echo wrong" TERM; trap "sleep 0.2; echo saved; exit" USR1; `+idle+`'`, "saved")
	f("init with a signalfd", "perl", 0, fmt.Sprintf(`exec perl -e '$| = 1; my ($term, $none) = (pack("Q", 1 << 14), pack("Q", 0));
		syscall(%[1]d, 2, $term, 0, 8); open my $signals, "<&=", syscall(%[2]d, -1, $term, 8, 0); print "ready\n"; sysread $signals, my $info, 128;
		syscall(%[1]d, 2, $none, 0, 8); exec "sh", "-c", "sleep 0.3 && echo saved"'`, syscall.SYS_RT_SIGPROCMASK, syscall.SYS_SIGNALFD4), "saved")
	f("php", "php", 0, `exec php -n -r 'echo "ready\n"; for (;;) sleep(1);'`)
	f("php with a handler", "php", 0, `exec php -n -r 'pcntl_async_signals(true);
		pcntl_signal(SIGTERM, function () { pcntl_signal(SIGTERM, SIG_DFL); usleep(300000); exit("saved\n"); }); echo "ready\n"; for (;;) sleep(1);'`, "saved")
	f("node", "node", 0, fmt.Sprintf(node, ""))
	f("node with a handler", "node", 0, fmt.Sprintf(node, `process.once("SIGTERM", () => setTimeout(() => { console.log("saved"); process.exit() }, 300))`), "saved")
}

// startSaver starts a script that ends with its quicker child, and so kills a server that takes a moment to save.
func startSaver(t *testing.T) (*Process, *bufio.Scanner) {
	const script = `exec 2> /dev/null
		sh -c 'trap "echo saving; sleep 0.3; echo saved; exit" TERM; echo ready; while :; do sleep 600 & wait; done' & sleep 600; exit`
	p, lines := startFirst(t, scriptInImage(script), firstOf(t, []string{"sh", "sleep"}))
	wait.For(t, "the server, and two that sleep", func() bool { return len(p.others()) == 3 && !p.IsWorking() })
	return p, lines
}

// wantSaved stops the program of startSaver, and calls a function meanwhile.
func wantSaved(t *testing.T, p *Process, lines *bufio.Scanner, meanwhile func()) {
	t.Helper()
	hasEnded := make(chan bool, 1)
	go func() { hasEnded <- p.Terminate(t.Context(), 30*time.Second) }()
	meanwhile()
	wantLine(t, lines, "saved")
	if !<-hasEnded {
		t.Error("it has not ended")
	}
}

func TestFirstIsCutWhileOthersSave(t *testing.T) {
	p, lines := startSaver(t)
	wantSaved(t, p, lines, func() {
		wantLine(t, lines, "saving")
		p.Signal(syscall.SIGSTOP)
		p.Signal(syscall.SIGCONT)
	})
}

func TestFirstStopsDuringCut(t *testing.T) {
	p, lines := startSaver(t)
	p.Signal(syscall.SIGSTOP)
	wait.For(t, "the pause", func() bool { return !p.IsWorking() })
	wantSaved(t, p, lines, func() {
		wait.For(t, "a pending SIGTERM", func() bool {
			return slices.ContainsFunc(p.members.List(), func(pid int) bool { return hasSignal(readProc(pid, "status"), "ShdPnd", syscall.SIGTERM) })
		})
		p.Signal(syscall.SIGCONT)
		wantLine(t, lines, "saving")
	})
}

// TestFirstIsNotIdleDuringCut: a stop would kill a script before its last lines.
func TestFirstIsNotIdleDuringCut(t *testing.T) {
	p, _ := startFirst(t, scriptInImage("echo ready; while :; do :; done"), firstOf(t, []string{"sh"}))
	p.Signal(syscall.SIGSTOP)
	wait.For(t, "the pause", func() bool { return !p.IsWorking() })
	if p.isFirstIdleAlone() {
		t.Error("a busy script counts as idle")
	}
}

// modulesOf returns a layer with what a program loads besides libraries. Debian's Node.js has parts of itself in files, and its PHP
// needs a time zone.
func modulesOf(t *testing.T, program string) string {
	zone, _ := os.ReadFile("/usr/share/zoneinfo/UTC") // other builds need none
	layer := layers.Of(t, "usr/share/zoneinfo/UTC="+string(zone))
	for _, name := range []string{"acorn", "acorn-walk", "cjs-module-lexer", "minimatch", "undici"} {
		if dir := "/usr/share/nodejs/" + name; program == "node" {
			_ = os.CopyFS(layer+dir, os.DirFS(dir)) // other builds have none
		}
	}
	return layer
}

func TestFirstThatIgnoresTheSignalGetsItsTime(t *testing.T) {
	p, _ := startFirst(t, scriptInImage("trap '' TERM; echo ready; exec sleep 600"), firstOf(t, []string{"sh", "sleep"}))
	if p.Terminate(t.Context(), 300*time.Millisecond) {
		t.Error("it was killed early")
	}
}
