package dev

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// outputWait is how long the output of a process that has ended is still read: a process that it started may keep
// the pipe open.
const outputWait = time.Second

// spawner starts processes from one OS thread. Linux ends a process when the thread that started it ends, so this
// thread lives as long as the cluster.
type spawner struct {
	work chan func()
	done chan struct{}
}

func newSpawner() *spawner {
	s := &spawner{work: make(chan func()), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		for start := range s.work {
			start()
		}
	}()
	return s
}

// start calls command.Start on the thread.
func (s *spawner) start(command *exec.Cmd) error {
	result := make(chan error)
	s.work <- func() { result <- command.Start() }
	return <-result
}

// stop ends the thread, and with it every process that it started.
func (s *spawner) stop() {
	close(s.work)
	<-s.done
}

// process is a process of the cluster, running or ended.
type process struct {
	spec    processSpec
	command *exec.Cmd
	log     *logFile

	servicePID atomic.Int64 // of the service that this sidecar has started, or that this process is; 0: unknown

	ended chan struct{} // closed when the process has ended; the fields below are set then

	err      error    // of exec.Cmd.Wait
	lastLogs []string // the last lines of its log
}

// launch starts a process, and a goroutine that waits for its end.
func (c *Cluster) launch(spec processSpec) (*process, error) {
	log, err := openLog(c.config.DataDir, spec.id)
	if err != nil {
		return nil, fmt.Errorf("cannot open the log of %s: %w", spec.id, err)
	}
	words := spec.commandLine(c.config.Executable)
	p := &process{
		spec:    spec,
		command: exec.Command(words[0], words[1:]...),
		log:     log,
		ended:   make(chan struct{}),
	}
	p.command.Stdout, p.command.Stderr = log.File, log.File
	printed := &lineWriter{file: log, onLine: func(line []byte) { c.show(p, line) }}
	if c.config.Verbose || spec.role == roleNode && c.config.Service.hasWarnings() {
		p.command.Stdout, p.command.Stderr = printed, printed
	}
	p.command.Env = append(withoutPrefix(os.Environ(), "STEAD_"), spec.env...)
	p.command.WaitDelay = outputWait
	p.command.SysProcAttr = sysProcAttr()
	if err := c.spawner.start(p.command); err != nil {
		_ = log.Close()
		return nil, fmt.Errorf("cannot start %s: %w", spec.id, err)
	}
	if spec.command != nil {
		p.servicePID.Store(int64(p.pid()))
	}
	go func() {
		defer close(p.ended)
		p.err = p.command.Wait()
		p.killService()
		printed.flush()
		p.lastLogs = log.lastLines()
		_ = log.Close()
	}()
	return p, nil
}

// withoutPrefix removes variables that the process would read as flags: only its command line configures it.
func withoutPrefix(environment []string, prefix string) []string {
	var kept []string
	for _, variable := range environment {
		if !strings.HasPrefix(variable, prefix) {
			kept = append(kept, variable)
		}
	}
	return kept
}

func (p *process) pid() int { return p.command.Process.Pid }

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// unexpectedEnd describes, after the process has ended, how it ended and what it logged last.
func (p *process) unexpectedEnd() string {
	text := fmt.Sprintf("%s (pid %d) ended unexpectedly: %s", p.spec.id, p.pid(), p.command.ProcessState)
	return text + p.quoteLog(p.lastLogs)
}

// quoteLog returns text with the last lines of the log, if there are any.
func (p *process) quoteLog(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return fmt.Sprintf("\nlast lines of %s:\n  %s", p.log.Name(), strings.Join(lines, "\n  "))
}

// restartLine returns a command for a shell that starts the process again. A service needs its variables, and the directory in which
// it was started.
func (p *process) restartLine() string {
	line := output.ShellLine(p.command.Args)
	if len(p.spec.env) == 0 {
		return line
	}
	for _, variable := range slices.Backward(p.spec.env) {
		name, value, _ := strings.Cut(variable, "=")
		line = name + "=" + output.ShellLine([]string{value}) + " " + line
	}
	dir, _ := os.Getwd()
	return "cd " + output.ShellLine([]string{dir}) + " && " + line
}

// killService kills what a node has left if it was killed: the kernel ends only the process that it started, and others, such as
// the server that a shell or npm started, would keep the port.
func (p *process) killService() {
	if pid := int(p.servicePID.Load()); pid != 0 {
		_ = syscall.Kill(-pid, syscall.SIGKILL) // fails if all have ended
	}
}

// stop asks the process to stop, and sends SIGKILL if the context ends before the process does.
func (p *process) stop(ctx context.Context) {
	p.askToStop()
	select {
	case <-p.ended:
	case <-ctx.Done():
		_ = p.command.Process.Kill()
		<-p.ended
	}
}
