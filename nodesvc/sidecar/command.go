package sidecar

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// outputDelay is how long output is copied after the command has ended: processes that it has started may still write.
	outputDelay = time.Second
	// killDelay is how long to wait for a command that was killed.
	killDelay = 2 * time.Second
	// groupInterval is the time between two checks for processes that the command has left. Their end causes no event here.
	groupInterval = 20 * time.Millisecond
)

var errEndedWell = errors.New("the command has ended, with status 0")

// command is a child process, with all processes in its process group.
type command struct {
	process *os.Process
	ended   chan struct{}
	err     error // of Wait; written before ended is closed

	terminated atomic.Bool // it was told to end
	killed     bool
}

// startCommand starts a command in its own process group. So a Ctrl-C in the terminal reaches only the sidecar, which drains the
// service before it stops it.
// environment is added to that of this process.
func startCommand(argv, environment []string, stdout, stderr io.Writer) (*command, error) {
	if stdout == nil {
		stdout = os.Stdout
	}
	if stderr == nil {
		stderr = os.Stderr
	}
	child := exec.Command(argv[0], argv[1:]...)
	child.Stdout, child.Stderr = stdout, stderr
	child.Env = append(os.Environ(), environment...)
	child.WaitDelay = outputDelay
	child.SysProcAttr = sysProcAttr()

	c := &command{ended: make(chan struct{})}
	started := make(chan error, 1)
	go func() {
		// The child gets its parent-death signal when the thread ends that has started it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := child.Start()
		c.process = child.Process
		started <- err
		if err == nil {
			c.err = child.Wait()
			close(c.ended)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("cannot start command %s: %w", argv[0], err)
	}
	return c, nil
}

// exit returns an error that says how the command has ended. It must have ended.
func (c *command) exit() error {
	if c.err == nil {
		return errEndedWell
	}
	return fmt.Errorf("the command has ended: %w", c.err)
}

// terminate sends SIGTERM to the process group, once. It returns when all its processes have ended, after grace, or when ctx ends.
// If the command has ended by itself, it does nothing.
func (c *command) terminate(ctx context.Context, grace time.Duration) {
	if !c.terminated.Load() {
		select {
		case <-c.ended:
			return
		default:
		}
		c.terminated.Store(true)
		c.signal(syscall.SIGTERM)
	}
	c.awaitGroup(ctx, grace)
}

// stop is terminate, followed by SIGKILL. It returns when the command has ended.
func (c *command) stop(ctx context.Context, grace time.Duration) {
	if c.killed {
		return // another process may have its id by now
	}
	c.terminate(ctx, grace)
	c.killed = true
	c.signal(syscall.SIGKILL) // also to processes that the command started and did not wait for
	c.awaitGroup(context.WithoutCancel(ctx), killDelay)
}

// awaitGroup waits for the command and the processes that it has started: a shell ends at SIGTERM while its server still saves.
func (c *command) awaitGroup(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-c.ended:
	case <-ctx.Done():
	}
	for ctx.Err() == nil && groupRuns(c.process.Pid) {
		select {
		case <-time.After(groupInterval):
		case <-ctx.Done():
		}
	}
}

func (c *command) signal(signal syscall.Signal) { _ = syscall.Kill(-c.process.Pid, signal) }
