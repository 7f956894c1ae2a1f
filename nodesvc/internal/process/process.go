// Package process runs the programs of a sidecar: each in a process group of its own, which ends as a whole. It also has what a program
// for each key needs: a watchdog that leaves no orphans, confinement, and what /proc says about groups. It knows nothing of keys.
package process

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/timerslack"
	"github.com/stead-io/stead/nodesvc/internal/chans"
)

const (
	// outputDelay is how long output is copied after the command has ended: processes that it has started may still write.
	outputDelay = time.Second
	// killDelay is how long to wait for a command that was killed.
	killDelay = 2 * time.Second
	// groupInterval is the time between two checks for processes that the command has left. Their end causes no event here.
	groupInterval = 20 * time.Millisecond
)

// ErrEndedWell is the error of Exit for status 0.
var ErrEndedWell = errors.New("the command has ended, with status 0")

// Process is a child process, with all processes in its process group.
type Process struct {
	pid   int
	ended chan struct{}
	err   error // of Wait; written before ended is closed

	terminated atomic.Bool // it was told to end
	killed     atomic.Bool
}

// Start starts a command in its own process group. So a Ctrl-C in the terminal reaches only the sidecar, which drains the service
// before it stops it.
func Start(child *exec.Cmd) (*Process, error) {
	child.WaitDelay, child.SysProcAttr = outputDelay, sysProcAttr()
	p := &Process{ended: make(chan struct{})}
	started := make(chan error, 1)
	go func() {
		// The child gets its parent-death signal when the thread ends that has started it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := timerslack.WithOriginal(child.Start); err != nil {
			started <- err
			return
		}
		p.pid = child.Process.Pid
		started <- nil
		p.err = child.Wait()
		close(p.ended)
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("cannot start command %s: %w", child.Args[0], err)
	}
	return p, nil
}

// PID returns the id of the process and of its group.
func (p *Process) PID() int { return p.pid }

// Ended returns a channel that is closed when the process itself has ended.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// HasEnded reports whether that channel is closed.
func (p *Process) HasEnded() bool { return chans.IsClosed(p.ended) }

// Exit returns an error that says how the process has ended. It must have ended.
func (p *Process) Exit() error {
	if p.err == nil {
		return ErrEndedWell
	}
	return fmt.Errorf("the command has ended: %w", p.err)
}

// WasTerminated reports whether the process was told to end.
func (p *Process) WasTerminated() bool { return p.terminated.Load() }

// Terminate sends SIGTERM to the process group, once. It returns when all its processes have ended, after grace, or when ctx ends.
// If the process has ended by itself, it does nothing.
func (p *Process) Terminate(ctx context.Context, grace time.Duration) {
	if !p.terminated.Load() {
		if p.HasEnded() {
			return
		}
		p.terminated.Store(true)
		p.Signal(syscall.SIGTERM)
	}
	p.awaitGroup(ctx, grace)
}

// Stop is Terminate, followed by Kill.
func (p *Process) Stop(ctx context.Context, grace time.Duration) {
	if !p.killed.Load() {
		p.Terminate(ctx, grace)
		p.Kill()
	}
}

// Kill kills the group, and returns when it has ended.
func (p *Process) Kill() {
	if !p.killed.Swap(true) {
		_ = syscall.Kill(-p.pid, syscall.SIGKILL) // also to processes that the command started and did not wait for
		p.awaitGroup(context.Background(), killDelay)
	}
}

// awaitGroup waits for the command and the processes that it has started: a shell ends at SIGTERM while its server still saves.
func (p *Process) awaitGroup(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-p.ended:
	case <-ctx.Done():
	}
	for ctx.Err() == nil && groupRuns(p.pid) {
		select {
		case <-time.After(groupInterval):
		case <-ctx.Done():
		}
	}
}

// Signal sends a signal to the group. After Kill it does nothing: another process may have the id by then.
func (p *Process) Signal(signal syscall.Signal) {
	if !p.killed.Load() {
		_ = syscall.Kill(-p.pid, signal)
	}
}
