package process

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// markVariable is in the environment of each process of a Family, and so of the processes that leave its group.
const markVariable = "STEAD_PROCESS"

// watchdogPause is the time between the end of a watchdog and the start of the next one.
const watchdogPause = 100 * time.Millisecond

// Family starts processes that do not outlive this one. The kernel kills only direct children, so a watchdog kills the rest when its
// pipe closes. If the watchdog was killed as well, the next Family of the same name does.
type Family struct {
	mark    string
	logger  *slog.Logger
	closing chan struct{}
	running sync.WaitGroup

	mu       sync.Mutex
	watchdog io.WriteCloser
	marks    map[*Process]string
	started  int
}

// NewFamily kills what earlier families of that name have left, and starts a watchdog. See RunHelper.
func NewFamily(name string, logger *slog.Logger) (*Family, error) {
	if count := killMarked(name + "/"); count > 0 {
		logger.Warn("killed processes that an earlier sidecar had left", "count", count)
	}
	f := &Family{mark: name + "/" + rand.Text()[:8] + "/", logger: logger, closing: make(chan struct{}), marks: make(map[*Process]string)}
	watchdog, err := f.startWatchdog()
	if err != nil {
		return nil, fmt.Errorf("cannot start a watchdog: %w", err)
	}
	f.running.Go(func() { f.keep(watchdog) })
	return f, nil
}

func (f *Family) startWatchdog() (*exec.Cmd, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	watchdog := &exec.Cmd{Path: self, Args: []string{watchdogName, f.mark}, Env: []string{}, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	pipe, err := watchdog.StdinPipe()
	if err == nil {
		err = watchdog.Start()
	}
	if err != nil {
		return nil, err
	}
	f.watchdog = pipe
	for p := range f.marks {
		f.tell(p.pid)
	}
	select {
	case <-f.closing:
		_ = pipe.Close()
	default:
	}
	return watchdog, nil
}

// keep starts another watchdog whenever one ends, until Close.
func (f *Family) keep(watchdog *exec.Cmd) {
	for err := error(nil); ; watchdog, err = f.startWatchdog() {
		if err == nil {
			err = watchdog.Wait()
		}
		select {
		case <-f.closing:
			return
		case <-time.After(watchdogPause):
			f.logger.Warn("the watchdog has ended, and is started again", "error", err)
		}
	}
}

// tell adds a group to the watchdog's, or with a negative id removes it. The Family is locked.
func (f *Family) tell(group int) {
	_, _ = fmt.Fprintln(f.watchdog, group) // the next watchdog gets all groups
}

// watch is the watchdog.
func watch(pipe io.Reader, mark string) {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // these may reach all processes of a service
	groups := make(map[int]bool)
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		if group, _ := strconv.Atoi(lines.Text()); group > 1 {
			groups[group] = true
		} else {
			delete(groups, -group)
		}
	}
	for group := range groups {
		_ = syscall.Kill(-group, syscall.SIGKILL)
	}
	killMarked(mark)
}

// Start starts a command, confined unless that is nil. The caller calls End.
func (f *Family) Start(child *exec.Cmd, confinement *Confinement) (*Process, error) {
	f.mu.Lock()
	f.started++
	mark := f.mark + strconv.Itoa(f.started) + "/"
	f.mu.Unlock()
	child.Env = append(child.Env, markVariable+"="+mark) // last: programs that set their title overwrite the first variables
	if confinement != nil && child.Err == nil {
		rules, err := confinement.apply(child)
		if err != nil {
			return nil, fmt.Errorf("cannot confine %s: %w", child.Args[0], err)
		}
		defer rules.Close()
	}
	p, err := Start(child)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.marks[p] = mark
	f.tell(p.pid)
	return p, nil
}

// End kills a process with all that it has started, and returns when they have ended. It returns how many had left its group.
func (f *Family) End(p *Process) (strays int) {
	p.Kill()
	f.mu.Lock()
	mark, isKnown := f.marks[p]
	if isKnown {
		delete(f.marks, p)
		f.tell(-p.pid)
	}
	f.mu.Unlock()
	if !isKnown {
		return 0
	}
	return killMarked(mark)
}

// Close ends the watchdog, which kills what is left.
func (f *Family) Close() {
	f.mu.Lock()
	close(f.closing)
	_ = f.watchdog.Close()
	f.mu.Unlock()
	f.running.Wait()
}

// Confinement says what a process may reach besides the programs, libraries and settings of the system.
type Confinement struct {
	Writable []string // directories
	Readable []string // files and directories
	Hidden   []string // files and directories that are left out of the readable ones
	Listen   int      // a TCP port; 0: none
	Connect  []int    // TCP ports, of any host
}
