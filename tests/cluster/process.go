package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// Timeout is how long a test waits for something that takes seconds on an idle machine.
const Timeout = wait.Limit

// stopMax is how long a process may take to end. It is the default of --stop-timeout, after which a process gives up stopping cleanly.
const stopMax = 30 * time.Second

// Process is a real process. It is killed by its id at the end of the test, if it still runs.
type Process struct {
	Name string
	t    testing.TB
	dir  string // "" for the test's working directory
	path string
	args []string
	env  []string            // added to the environment of the test
	user *syscall.Credential // nil: that of the test
	cmd  *exec.Cmd
	done chan struct{} // closed when it has exited
	out  tail
	// mayEnd says that the test has ended the process since its last start, or has waited for its end.
	mayEnd atomic.Bool
	// MayDiffer says that the test gives the audit of a sidecar something to find. Otherwise a difference fails the test.
	MayDiffer bool
	// Supervised says that the process may end by itself, because the test calls Exited.
	Supervised bool
}

// Run starts a process that ends with the test.
func Run(t testing.TB, name, path string, args ...string) *Process {
	t.Helper()
	return RunIn(t, "", name, path, args...)
}

// RunIn is Run with another working directory.
func RunIn(t testing.TB, dir, name, path string, args ...string) *Process {
	t.Helper()
	return (&Process{Name: name, t: t, dir: dir, path: path, args: args}).run()
}

func (p *Process) run() *Process {
	t, name := p.t, p.Name
	t.Helper()
	p.Start()
	t.Cleanup(func() {
		if p.Kill(); !p.MayDiffer && p.Difference() != "" {
			t.Errorf("%s: %s", name, p.Difference())
		}
		if t.Failed() {
			output := p.out.String()
			t.Logf("--- last lines of %s ---\n%s", name, output[max(0, len(output)-shown):])
		}
	})
	return p
}

// Start starts the process, or restarts it. New args replace the earlier ones.
func (p *Process) Start(args ...string) {
	p.t.Helper()
	if len(args) > 0 {
		p.args = args
	}
	endOnSignal()
	p.mayEnd.Store(false)
	p.cmd = exec.Command(p.path, p.args...)
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = p.dir, &p.out, &p.out
	p.cmd.Env = append(p.cmd.Environ(), p.env...)
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: p.user}
	if err := p.cmd.Start(); err != nil {
		p.t.Fatalf("cannot start %s: %v", p.Name, err)
	}
	done, cmd := make(chan struct{}), p.cmd
	p.done = done
	running.Store(cmd.Process.Pid, true)
	go func() {
		_ = cmd.Wait() // its state says how it exited
		running.Delete(cmd.Process.Pid)
		close(done)
	}()
}

// running has the ids of the running processes.
var running sync.Map

// endOnSignal kills all started processes if the test program is interrupted.
var endOnSignal = sync.OnceFunc(func() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	go func() {
		if <-signals == syscall.SIGQUIT { // from the watchdog
			_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2)
		}
		running.Range(func(pid, _ any) bool {
			_ = syscall.Kill(-pid.(int), syscall.SIGKILL) // the process group, with all child processes
			return true
		})
		RemoveBinary()
		os.Exit(1)
	}()
})

// Upgrade sets the binary for the next Start.
func (p *Process) Upgrade(path string) { p.path = path }

// Args returns the flags of the last Start.
func (p *Process) Args() []string { return slices.Clone(p.args) }

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Kill kills the process with SIGKILL and waits for its end.
func (p *Process) Kill() {
	p.mayEnd.Store(true)
	_ = p.cmd.Process.Kill() // it may have exited
	<-p.done
}

// StopOrKill stops the process with SIGTERM, and kills it if that takes too long.
func (p *Process) StopOrKill() {
	p.mayEnd.Store(true)
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(stopMax):
		p.Kill()
	}
}

// Stop stops the process with SIGTERM, and fails the test if that takes too long.
func (p *Process) Stop() {
	p.t.Helper()
	p.mayEnd.Store(true)
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(stopMax):
		p.t.Fatalf("%s did not stop on SIGTERM:\n%s", p.Name, p.out.String())
	}
}

// ExpectEnd says that the process may end from now on, without waiting for that.
func (p *Process) ExpectEnd() { p.mayEnd.Store(true) }

// Signal sends a signal to the process.
func (p *Process) Signal(signal os.Signal) { _ = p.cmd.Process.Signal(signal) }

// Ended waits until the process exits, and returns its exit code.
func (p *Process) Ended() int {
	p.t.Helper()
	p.mayEnd.Store(true)
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(Timeout):
		p.t.Fatalf("%s did not end:\n%s", p.Name, p.out.String())
		return -1
	}
}

// Exited returns the exit code, if the process has ended. It does not wait.
func (p *Process) Exited() (code int, hasEnded bool) {
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode(), true
	default:
		return 0, false
	}
}

// Output returns the last part of what the process wrote.
func (p *Process) Output() string { return p.out.String() }

// CopyOutput writes Output to w, and then everything that the process writes, also after a restart.
func (p *Process) CopyOutput(w io.Writer) {
	p.out.mu.Lock()
	defer p.out.mu.Unlock()
	p.out.copy = w
	if _, err := w.Write(p.out.end.Bytes()); err != nil {
		p.t.Errorf("cannot copy the output of %s: %v", p.Name, err)
	}
}

// tail keeps the last part of what is written to it.
type tail struct {
	mu  sync.Mutex
	end bytes.Buffer
	// noted has the first line with each of notedMessages, also if that is not in end any more.
	noted map[string]string
	copy  io.Writer // nil without CopyOutput
}

// AuditMessage is what a sidecar logs for each difference between a file and the replicated state.
const AuditMessage = "an audit has found a file that differs"

// notedMessages are those that a test can ask about, however long ago they were logged.
var notedMessages = []string{AuditMessage, nodeCutOffMessage, proxyCutOffMessage}

// The leader logs these messages when it marks a process.
const (
	nodeCutOffMessage  = "node is cut off"
	proxyCutOffMessage = "proxy is cut off"
)

// Difference returns the first line in which the process has logged AuditMessage, or "".
func (p *Process) Difference() string { return p.out.firstLine(AuditMessage) }

// CutOff returns a line in which a member has logged that a node or a proxy is cut off, or "".
func (p *Process) CutOff() string {
	return cmp.Or(p.out.firstLine(nodeCutOffMessage), p.out.firstLine(proxyCutOffMessage))
}

// CheckNoCutOff fails the test if a member has ever taken a node or a proxy for cut off.
func (p *Process) CheckNoCutOff() {
	p.t.Helper()
	if line := p.CutOff(); line != "" {
		p.t.Errorf("%s has raised a false alarm: %s", p.Name, line)
	}
}

const (
	tailMax = 64 << 10
	shown   = 2 << 10 // bytes shown of each process when a test fails
)

func (o *tail) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.end.Len()+len(p) > 2*tailMax {
		kept := bytes.Clone(o.end.Bytes()[max(0, o.end.Len()-tailMax):])
		o.end.Reset()
		o.end.Write(kept)
	}
	written := o.end.Len()
	o.end.Write(p)
	for _, message := range notedMessages {
		o.note(message, o.end.Bytes()[max(0, written-len(message)):])
	}
	if o.copy != nil {
		return o.copy.Write(p)
	}
	return len(p), nil
}

// note keeps the first line with a message. o.mu is held.
func (o *tail) note(message string, output []byte) {
	_, rest, found := bytes.Cut(output, []byte(message))
	if !found || o.noted[message] != "" {
		return
	}
	if o.noted == nil {
		o.noted = make(map[string]string)
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	o.noted[message] = message + string(line)
}

func (o *tail) firstLine(message string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.noted[message]
}

func (o *tail) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.end.String()
}

var _ io.Writer = (*tail)(nil)

// Pause stops the process with SIGSTOP, and returns when none of its threads runs. Signal(SIGCONT) continues it.
func (p *Process) Pause() {
	p.t.Helper()
	p.Signal(syscall.SIGSTOP)
	wait.ForStop(p.t, p.PID())
}

// runs reports whether the process has neither exited nor been paused. It fails the test if the process has exited unexpectedly.
func (p *Process) runs() bool {
	select {
	case <-p.done:
		if !p.mayEnd.Load() && !p.Supervised {
			p.t.Fatalf("%s has ended by itself: %v", p.Name, p.cmd.ProcessState)
		}
		return false
	default:
		return !wait.HasStopped(p.PID())
	}
}

// ChildrenOf returns the ids of the processes that a process has started, on Linux.
func ChildrenOf(pid int) (children []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is correct
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(text)) {
			if child, err := strconv.Atoi(field); err == nil {
				children = append(children, child)
			}
		}
	}
	return children
}
