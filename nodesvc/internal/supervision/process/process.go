// Package process runs the programs of a sidecar, each as a whole: a service with its process group, and a key's program with all its
// descendants. It also has their isolation, and what /proc says about a program. It knows nothing of keys.
package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"sync"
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
)

// ErrEndedWell is the error of Exit for status 0.
var ErrEndedWell = errors.New("the command has ended, with status 0")

// ExitError is the wait status of a command of a Family that has failed.
type ExitError syscall.WaitStatus

// ExitCode returns the command's status, or -1 if a signal has ended it.
func (e ExitError) ExitCode() int { return syscall.WaitStatus(e).ExitStatus() }

func (e ExitError) Error() string {
	if status := syscall.WaitStatus(e); status.Signaled() {
		return "signal: " + status.Signal().String()
	}
	return fmt.Sprint("exit status ", e.ExitCode())
}

// Members are the processes that belong to a command, itself included.
type Members interface {
	List() []int
	Signal(syscall.Signal)
	Kill()
	Await(done <-chan struct{}) (haveEnded bool)
}

// Process is a command with its members.
type Process struct {
	pid     int
	members Members
	ended   chan struct{}
	err     error // of Wait; written before ended is closed
	// stopSignal is that of an image. Unless the process ignores it, it gets it alone, and stops the others in its own order. 0: there is none.
	stopSignal syscall.Signal
	isFirst    bool   // the command is process 1: see Root.IsFirst
	pauses     pauses // if it is

	terminated atomic.Bool // it was told to end
	killed     atomic.Bool
	cause      atomic.Pointer[error] // see Abort
	measured   atomic.Pointer[measurement]
}

// pauses says which pauses are in effect.
type pauses struct {
	sync.Mutex      // is also held while their signals are sent
	isOfAll    bool // by Signal
	isOfFirst  bool // by a stop
}

// Usage is what the members of a Process use.
type Usage struct {
	Memory    uint64 // bytes that are resident, and that no disk backs
	Processes int
}

// measurement is a Usage, and the one that counts shared memory for each process.
type measurement struct{ sum, exact Usage }

// Of returns the Process of a command that runs. The caller calls end when the command has ended, with nil for status 0.
func Of(pid int, members Members) (p *Process, end func(error)) {
	p = &Process{pid: pid, members: members, ended: make(chan struct{})}
	return p, func(err error) {
		p.err = err
		close(p.ended)
	}
}

// Start starts a command in its own process group. So a Ctrl-C in the terminal reaches only the sidecar, which drains the service
// before it stops it.
func Start(child *exec.Cmd) (*Process, error) {
	child.WaitDelay, child.SysProcAttr = outputDelay, sysProcAttr()
	var p *Process
	started := make(chan error, 1)
	go func() {
		// The child gets its parent-death signal when the thread ends that has started it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := timerslack.WithOriginal(child.Start); err != nil {
			started <- err
			return
		}
		var end func(error)
		p, end = Of(child.Process.Pid, group(child.Process.Pid))
		started <- nil
		end(child.Wait())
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
	return fmt.Errorf("the command has ended: %w", cmp.Or(p.Cause(), p.err))
}

// WasTerminated reports whether the process was told to end.
func (p *Process) WasTerminated() bool { return p.terminated.Load() }

// Terminate sends SIGTERM to all members, once. It returns when they have ended, after grace, or when ctx ends.
// In an image, a process that heeds its stop signal gets that first, and has to end. If the process has failed, it does nothing. It reports whether they have ended.
func (p *Process) Terminate(ctx context.Context, grace time.Duration) (hasEnded bool) {
	if !p.terminated.Load() {
		if p.HasEnded() && p.err != nil {
			return true
		}
		p.terminated.Store(true)
		if p.isFirst {
			return p.terminateFirst(ctx, grace)
		}
		if p.stopSignal != 0 && p.heeds(p.stopSignal) {
			return p.terminateInOrder(ctx, grace)
		}
		p.Signal(syscall.SIGTERM)
	}
	return p.await(ctx, grace)
}

// terminateInOrder also gives the others their time, because a script may end without passing the signal on.
func (p *Process) terminateInOrder(ctx context.Context, grace time.Duration) (haveEnded bool) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	_ = syscall.Kill(p.pid, p.stopSignal) // it may just have ended
	select {
	case <-p.ended:
		p.Signal(syscall.SIGTERM)
	case <-ctx.Done():
	}
	return p.await(ctx, grace)
}

// Stop is Terminate, followed by Kill.
func (p *Process) Stop(ctx context.Context, grace time.Duration) {
	if !p.killed.Load() {
		p.Terminate(ctx, grace)
		p.Kill()
	}
}

// Kill kills all members, and returns when they have ended, or after killDelay: a process that waits for a hung disk outlives SIGKILL.
func (p *Process) Kill() {
	if !p.killed.Swap(true) {
		p.members.Kill()
		p.await(context.Background(), killDelay)
	}
}

// AwaitAll returns when all members have ended, or ctx has. It reports whether they have ended.
func (p *Process) AwaitAll(ctx context.Context) (haveEnded bool) {
	select {
	case <-p.ended:
	case <-ctx.Done():
	}
	return p.HasEnded() && p.members.Await(ctx.Done())
}

// IsGone reports whether all members have ended.
func (p *Process) IsGone() bool {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	return p.AwaitAll(now)
}

// Abort sends SIGKILL to all members, and has Exit return a cause. It reports whether the process had none before.
func (p *Process) Abort(cause error) (isFirst bool) {
	isFirst = p.cause.CompareAndSwap(nil, &cause)
	p.Signal(syscall.SIGKILL)
	return isFirst
}

// Cause returns that of Abort, or nil.
func (p *Process) Cause() error { return *cmp.Or(p.cause.Load(), new(error)) }

// await waits for the command and the processes that it has started: a shell ends at SIGTERM while its server still saves.
func (p *Process) await(ctx context.Context, limit time.Duration) (haveEnded bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return p.AwaitAll(ctx)
}

// Signal sends a signal to all members. After Kill it does nothing: another process may have the id by then.
// SIGCONT does not reach a process 1 that Terminate has paused.
func (p *Process) Signal(signal syscall.Signal) {
	if p.killed.Load() {
		return
	}
	isOfPause := signal == syscall.SIGSTOP || signal == syscall.SIGCONT
	if p.isFirst && isOfPause {
		p.pauseMembers(signal)
		return
	}
	p.members.Signal(signal)
}
