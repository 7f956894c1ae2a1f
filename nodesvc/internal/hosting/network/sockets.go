package network

import (
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/stead-io/stead/nodesvc/internal/supervision/process/reaper"
)

// reaperSockets gets sockets from a reaper. reaper.SocketsDescriptor describes the messages.
type reaperSockets struct {
	theirs *os.File

	mu   sync.Mutex // held from a request until its reply
	ours *net.UnixConn
}

func newReaperSockets() (*reaperSockets, error) {
	ends, err := socketPair()
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(ends[0]), "reaper"), os.NewFile(uintptr(ends[1]), "sidecar")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		_ = theirs.Close()
		return nil, err
	}
	return &reaperSockets{theirs: theirs, ours: conn.(*net.UnixConn)}, nil
}

// ask returns a descriptor that the caller closes.
func (r *reaperSockets) ask(domain, kind, protocol byte) (descriptor int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := r.ours.Write([]byte{domain, kind, protocol}); err != nil {
		return 0, ErrNoReaper
	}
	errno, control := make([]byte, 1), make([]byte, syscall.CmsgSpace(4))
	size, controlSize, _, _, err := r.ours.ReadMsgUnix(errno, control)
	if err != nil || size == 0 {
		return 0, ErrNoReaper
	}
	if errno[0] != 0 {
		return 0, syscall.Errno(errno[0])
	}
	messages, _ := syscall.ParseSocketControlMessage(control[:controlSize])
	for _, message := range messages {
		if descriptors, _ := syscall.ParseUnixRights(&message); len(descriptors) == 1 {
			return descriptors[0], nil
		}
	}
	return 0, fmt.Errorf("cannot receive a socket: %w", syscall.EMFILE) // the kernel drops a descriptor for which the process has no room
}

func (r *reaperSockets) sayReady() error {
	if _, err := r.ours.Write([]byte{reaper.NetworkIsReady, 0, 0}); err != nil {
		return ErrNoReaper
	}
	return nil
}

func (r *reaperSockets) close() {
	_ = r.ours.Close()
	_ = r.theirs.Close()
}
