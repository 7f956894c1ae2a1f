package process

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"syscall"

	"github.com/stead-io/stead/internal/timerslack"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/process/reaper"
)

// tree is the members of a Process that runs below a reaper.
type tree struct {
	group  int // of the command
	reaper int
	socket *os.File      // to the reaper
	gone   chan struct{} // closed after the reaper's end
}

func checkReaper() error {
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		return fmt.Errorf("cannot follow the processes of programs: that needs /proc, and a kernel with CONFIG_PROC_CHILDREN: %w", err)
	}
	return nil
}

// startTree starts a command below a reaper. mark is in its environment.
func startTree(child *exec.Cmd, mark string) (*Process, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	_ = syscall.SetNonblock(ends[0], true) // so that no thread waits for it
	t, other := &tree{socket: os.NewFile(uintptr(ends[0]), "reaper"), gone: make(chan struct{})}, os.NewFile(uintptr(ends[1]), "sidecar")
	path := child.Path
	child.Path, child.Args = self, append([]string{reaper.Name, path}, child.Args...)
	child.ExtraFiles = append([]*os.File{other}, child.ExtraFiles...)
	child.WaitDelay, child.SysProcAttr = outputDelay, &syscall.SysProcAttr{Setpgid: true}
	if err := errors.Join(timerslack.WithOriginal(child.Start), other.Close()); err != nil {
		return nil, errors.Join(err, t.socket.Close())
	}
	t.reaper = child.Process.Pid
	pid, err := t.receive()
	if err == nil && pid < 0 {
		err = &fs.PathError{Op: "exec", Path: path, Err: syscall.Errno(-pid)}
	}
	if err != nil {
		return nil, errors.Join(err, t.socket.Close(), child.Wait())
	}
	t.group = int(pid)
	p := &Process{pid: t.group, members: t, ended: make(chan struct{})}
	go func() {
		defer close(t.gone)
		defer t.socket.Close()
		status, err := t.receive()
		if err != nil { // the reaper was killed, and the kernel kills the command
			status = int32(syscall.SIGKILL)
		}
		if status != 0 {
			p.err = ExitError(status)
		}
		close(p.ended)
		if _ = child.Wait(); !child.ProcessState.Success() {
			_ = syscall.Kill(-p.pid, syscall.SIGKILL)
			killMarked(mark)
		}
	}()
	return p, nil
}

func (t *tree) receive() (int32, error) {
	var number [reaper.NumberSize]byte
	_, err := io.ReadFull(t.socket, number[:])
	return int32(binary.NativeEndian.Uint32(number[:])), err
}

func (t *tree) list() []int {
	if chans.IsClosed(t.gone) {
		return nil
	}
	return reaper.Below(t.reaper)
}

// signal sends each process the signal once. Those that a handler starts must not get it, but a pause has to reach all.
func (t *tree) signal(signal syscall.Signal) {
	pids, reached := t.list(), make(map[int]bool)
	_ = syscall.Kill(-t.group, signal)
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
		pids = t.list()
	}
}

// kill leaves the work to the reaper, which may have been paused.
func (t *tree) kill() {
	if socket, err := t.socket.SyscallConn(); err == nil {
		_ = socket.Control(func(descriptor uintptr) { // it fails if the reaper is gone
			_, _ = syscall.Shutdown(int(descriptor), syscall.SHUT_WR), syscall.Kill(t.reaper, syscall.SIGCONT)
		})
	}
}

func (t *tree) await(done <-chan struct{}) (haveEnded bool) {
	select {
	case <-t.gone:
		return true
	case <-done:
		return chans.IsClosed(t.gone)
	}
}
