package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

var errHostEnded = errors.New("the program has ended")

// StartGuest starts a command beside a Process of a Family, unless ctx ends first. The command's paths are those that it sees, and its
// three streams are files. The caller calls Kill.
func (p *Process) StartGuest(ctx context.Context, child *exec.Cmd) (*Guest, error) {
	name, path := child.Args[0], child.Path
	socket, err := p.members.(*tree).askForGuest(child)
	if err == nil {
		err = awaitGuest(ctx, socket, path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot start command %s: %w", name, err)
	}
	g := &Guest{socket: socket, ended: make(chan struct{})}
	go func() {
		defer close(g.ended)
		status, err := receive(socket)
		if err != nil { // it was killed, alone or with the reaper
			status = int32(syscall.SIGKILL)
		}
		if status != 0 {
			g.err = ExitError(status)
		}
	}()
	return g, nil
}

// askForGuest sends a command to the reaper, and returns the socket for its response.
func (t *tree) askForGuest(child *exec.Cmd) (*net.UnixConn, error) {
	if child.Err != nil {
		return nil, child.Err
	}
	if t.isolation.HasOtherUser {
		if err := giveStreams(child); err != nil {
			return nil, err
		}
	}
	files := []*os.File{child.Stdin.(*os.File), child.Stdout.(*os.File), child.Stderr.(*os.File)}
	if t.isolation.usesLandlock() {
		isolation := t.isolation
		isolation.Shared = append([]string{child.Path}, isolation.Shared...)
		rules, err := isolation.confine(child)
		if err != nil {
			_ = rules.Close() // it may be nil
			return nil, err
		}
		defer rules.Close()
		files = append(files, rules)
	}
	child.Env = append(child.Env, markVariable+"="+t.mark)
	plan, err := memoryFile("plan", reaper.Plan{Path: child.Path, Dir: child.Dir, Args: child.Args, Env: child.Environ()}.Encode())
	if err != nil {
		return nil, err
	}
	defer plan.Close()
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(ends[0]), "guest"), os.NewFile(uintptr(ends[1]), "sidecar")
	defer ours.Close()
	defer theirs.Close()
	if err := t.sendFiles(append([]*os.File{theirs, plan}, files...)); err != nil {
		return nil, fmt.Errorf("%w: %w", errHostEnded, err)
	}
	socket, err := net.FileConn(ours)
	if err != nil {
		return nil, err
	}
	return socket.(*net.UnixConn), nil
}

func (t *tree) sendFiles(files []*os.File) (err error) {
	var descriptors []int
	for _, file := range files {
		descriptors = append(descriptors, int(file.Fd())) // this also makes a pipe block, as commands expect
	}
	socket, err := t.socket.SyscallConn()
	if err != nil {
		return err
	}
	closed := socket.Control(func(descriptor uintptr) {
		err = syscall.Sendmsg(int(descriptor), []byte{0}, syscall.UnixRights(descriptors...), nil, syscall.MSG_NOSIGNAL)
	})
	return errors.Join(closed, err)
}

// awaitGuest returns when the command with a path has started. After an error, the socket is closed.
func awaitGuest(ctx context.Context, socket *net.UnixConn, path string) error {
	stop := context.AfterFunc(ctx, func() { _ = socket.SetReadDeadline(time.Now()) })
	pid, err := receive(socket)
	switch {
	case !stop():
		err = fmt.Errorf("%w, and %w", context.Cause(ctx), ErrMayHaveRun)
	case err != nil:
		err = fmt.Errorf("%w, and %w", errHostEnded, ErrMayHaveRun)
	case pid < 0:
		err = receiveFailure(socket, path, pid)
	default:
		return nil
	}
	_ = socket.Close()
	return err
}
