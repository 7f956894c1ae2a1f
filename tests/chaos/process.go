//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// restartDelay is how long the supervisor waits before it restarts a process that has exited.
const restartDelay = 500 * time.Millisecond

// stopTimeout is how long a process may take to exit after SIGTERM.
const stopTimeout = 40 * time.Second

// Process is a process on one of the hosts. A supervisor restarts it if it exits.
type Process struct {
	Name string
	host string   // network namespace
	args []string // with the binary
	log  string   // file name
	// onExit is called if the process exits without being stopped.
	onExit func(name, how string)

	mu            sync.Mutex
	wanted        bool
	stopRequested bool          // for the running process
	running       *exec.Cmd     // nil if it does not run
	ended         chan struct{} // closed when the running process has exited
	changed       chan struct{} // has an element after wanted has changed
}

// NewProcess returns a process that does not run yet.
func NewProcess(name, host, log string, onExit func(name, how string), args ...string) *Process {
	return &Process{Name: name, host: host, args: args, log: log, onExit: onExit, changed: make(chan struct{}, 1)}
}

// Keep supervises the process until the context ends, and then kills it.
func (p *Process) Keep(ctx context.Context) error {
	file, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("cannot open log of %s: %w", p.Name, err)
	}
	defer file.Close()
	defer p.Kill()
	for ctx.Err() == nil {
		ended, err := p.launch(file)
		if err != nil {
			return err
		}
		select {
		case <-ended:
			p.exited(ctx)
		case <-p.changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// launch starts the process if it should run and does not. The channel is closed when the process has exited, and nil
// if it does not run.
func (p *Process) launch(output *os.File) (<-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil || !p.wanted {
		return p.ended, nil
	}
	command := exec.Command("ip", append([]string{"netns", "exec", p.host}, p.args...)...)
	command.Stdout, command.Stderr = output, output
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("cannot start %s: %w", p.Name, err)
	}
	ended := make(chan struct{})
	p.running, p.ended, p.stopRequested = command, ended, false
	go func() {
		_ = command.Wait() // exited reads the exit status
		close(ended)
	}()
	return ended, nil
}

// exited handles the end of the process. If it was not stopped on purpose, exited waits before the restart.
func (p *Process) exited(ctx context.Context) {
	p.mu.Lock()
	how, requested := p.running.ProcessState.String(), p.stopRequested
	p.running, p.ended = nil, nil
	p.mu.Unlock()
	if requested {
		return
	}
	p.onExit(p.Name, how)
	select {
	case <-time.After(restartDelay):
	case <-ctx.Done():
	}
}

// Start starts the process.
func (p *Process) Start() { p.want(true) }

// StartWith starts a process that does not run, with another command line.
func (p *Process) StartWith(args []string) {
	p.mu.Lock()
	p.args = args
	p.mu.Unlock()
	p.Start()
}

func (p *Process) want(wanted bool) (ended <-chan struct{}) {
	p.mu.Lock()
	p.wanted, p.stopRequested = wanted, p.stopRequested || !wanted
	ended = p.ended
	p.mu.Unlock()
	select {
	case p.changed <- struct{}{}:
	default:
	}
	return ended
}

// Kill kills the process with SIGKILL and waits for its end. It does not run again until Start.
func (p *Process) Kill() {
	ended := p.want(false)
	p.Signal(syscall.SIGKILL)
	if ended != nil {
		<-ended
	}
}

// Stop stops the process with SIGTERM, and with SIGKILL after stopTimeout. It returns false in the second case.
func (p *Process) Stop() (graceful bool) {
	ended := p.want(false)
	p.Signal(syscall.SIGTERM)
	if ended == nil {
		return true
	}
	select {
	case <-ended:
		return true
	case <-time.After(stopTimeout):
		p.Kill()
		return false
	}
}

// Signal sends a signal to the process, if it runs.
func (p *Process) Signal(signal syscall.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil {
		_ = p.running.Process.Signal(signal) // it may have exited
	}
}
