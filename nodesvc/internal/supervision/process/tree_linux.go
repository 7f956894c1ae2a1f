package process

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/timerslack"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// self is the sidecar's own binary, also after an upgrade has replaced its file.
const self = "/proc/self/exe"

// tree is the members of a Process that runs below a reaper.
type tree struct {
	group     int // of the command; 0: it has ended before its id was known
	reaper    int
	isolation Isolation // with a sandbox, the reaper is its first process
	mark      string
	socket    *os.File      // to the reaper
	gone      chan struct{} // closed after the reaper's end
	cpuTime   time.Duration // of all members; written before gone is closed
}

func checkReaper() error {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return fmt.Errorf("cannot follow the processes of programs: that needs /proc, and a kernel with CONFIG_PROC_CHILDREN: %w", err)
	}
	return nil
}

// startTree starts a command below a reaper. mark is in its environment.
func startTree(child *exec.Cmd, isolation Isolation, mark string) (*Process, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	_ = syscall.SetNonblock(ends[0], true) // so that no thread waits for it
	t, path := &tree{isolation: isolation, mark: mark, socket: os.NewFile(uintptr(ends[0]), "reaper"), gone: make(chan struct{})}, child.Path
	start, theirs := startReaper, os.NewFile(uintptr(ends[1]), "sidecar")
	if isolation.HasOtherUser {
		start = startAsOtherUser
	}
	err = start(child, isolation, mark, theirs)
	_ = theirs.Close()
	if err != nil {
		return nil, errors.Join(err, t.socket.Close())
	}
	networkErr := isolation.setUpNetwork()
	pid, err := receive(t.socket)
	if err != nil || pid < 0 {
		failure := receiveFailure(t.socket, path, pid)
		_, ended := t.socket.Close(), child.Wait()
		if err != nil {
			killMarked(mark) // the command may have begun
			return nil, fmt.Errorf("%s has failed: %v", child.Args[0], ended)
		}
		return nil, cmp.Or(networkErr, failure)
	}
	if t.reaper, t.group = child.Process.Pid, int(pid); isolation.Sandbox {
		t.reaper, t.group = cmp.Or(idOutside(t.reaper, 1), t.reaper), idOutside(t.reaper, t.group)
	}
	p, end := Of(t.group, t)
	if isolation.Root != nil {
		p.stopSignal = cmp.Or(isolation.Root.StopSignal, syscall.SIGTERM)
		if isolation.Root.IsFirst {
			p.isFirst = true
		}
	}
	go func() {
		defer close(t.gone)
		defer t.socket.Close()
		status, err := receive(t.socket)
		if err != nil { // the reaper was killed, and the kernel kills the command
			status = int32(syscall.SIGKILL)
		}
		var failure error
		if status != 0 {
			failure = ExitError(status)
		}
		end(failure)
		_ = child.Wait()
		if t.cpuTime = child.ProcessState.UserTime() + child.ProcessState.SystemTime(); !child.ProcessState.Success() {
			t.signalGroup(syscall.SIGKILL)
			killMarked(mark)
		}
	}()
	return p, nil
}

// startReaper makes a command that of its reaper, and starts it.
func startReaper(child *exec.Cmd, isolation Isolation, mark string, socket *os.File) (err error) {
	var rules, plan *os.File
	var more []*os.File
	if isolation.Root != nil {
		plan, err = isolation.plan(child)
	} else if isolation.usesLandlock() {
		rules, err = isolation.confine(child)
	}
	child.Path, child.Args, child.ExtraFiles = self, append([]string{reaper.Name, child.Path}, child.Args...), []*os.File{socket, rules}
	if isolation.Sandbox && err == nil {
		more, err = isolation.enclose(child, mark)
	}
	isolation.passNetwork(child)
	if plan != nil {
		passFile(child, reaper.PlanDescriptor, plan)
	}
	child.WaitDelay, child.SysProcAttr = outputDelay, &syscall.SysProcAttr{Setpgid: true, Credential: isolation.credential()}
	if err == nil {
		err = timerslack.WithOriginal(child.Start)
	}
	for _, file := range append(more, rules, plan) {
		_ = file.Close() // it may be nil
	}
	return err
}

// passFile gives a command a file as a descriptor after stderr.
func passFile(child *exec.Cmd, descriptor int, file *os.File) {
	const first = 3
	for len(child.ExtraFiles) <= descriptor-first {
		child.ExtraFiles = append(child.ExtraFiles, nil)
	}
	child.ExtraFiles[descriptor-first] = file
}

// receiveFailure returns why a reaper has sent a negative number for the command with a path.
func receiveFailure(socket io.Reader, path string, number int32) error {
	const stepMax = 4 << 10
	step, _ := io.ReadAll(io.LimitReader(socket, stepMax)) // without it, the number says enough
	if len(step) > 0 {
		return fmt.Errorf("cannot %s: %w", step, syscall.Errno(-number))
	}
	return &fs.PathError{Op: "exec", Path: path, Err: syscall.Errno(-number)}
}

func receive(socket io.Reader) (int32, error) {
	var number [reaper.NumberSize]byte
	_, err := io.ReadFull(socket, number[:])
	return int32(binary.NativeEndian.Uint32(number[:])), err
}

func (t *tree) List() []int {
	if chans.IsClosed(t.gone) {
		return nil
	}
	return reaper.Below(t.reaper)
}

// Signal sends each process the signal once. Those that a handler starts must not get it, but a pause has to reach all.
func (t *tree) Signal(signal syscall.Signal) {
	pids, reached := t.List(), make(map[int]bool)
	t.signalGroup(signal)
	for {
		before := len(reached)
		for _, pid := range pids {
			if own, err := syscall.Getpgid(pid); err == nil && own != t.group && !reached[pid] {
				reached[pid] = true
				_ = syscall.Kill(pid, signal)
			}
		}
		if len(reached) == before || signal != syscall.SIGSTOP {
			return
		}
		pids = t.List()
	}
}

func (t *tree) signalGroup(signal syscall.Signal) {
	if t.group != 0 {
		_ = syscall.Kill(-t.group, signal)
	}
}

// Kill leaves the work to the reaper, which may have been paused.
func (t *tree) Kill() {
	if socket, err := t.socket.SyscallConn(); err == nil {
		_ = socket.Control(func(descriptor uintptr) { // it fails if the reaper is gone
			_, _ = syscall.Shutdown(int(descriptor), syscall.SHUT_WR), syscall.Kill(t.reaper, syscall.SIGCONT)
		})
	}
}

func (t *tree) Await(done <-chan struct{}) (haveEnded bool) {
	select {
	case <-t.gone:
		return true
	case <-done:
		return chans.IsClosed(t.gone)
	}
}
