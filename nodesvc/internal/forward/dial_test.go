//go:build linux

package forward

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestFullBacklogMeansWait: a Unix socket refuses a connection where TCP would wait.
func TestFullBacklogMeansWait(t *testing.T) {
	path := filepath.Join(t.TempDir(), "socket")
	socket, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err = errors.Join(err, syscall.Bind(socket, &syscall.SockaddrUnix{Name: path}), syscall.Listen(socket, 0)); err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(socket)
	first, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	ctx, cancel := context.WithCancel(t.Context()) // a dial can see a deadline before its context does
	time.AfterFunc(100*time.Millisecond, cancel)
	if _, err := dialService(ctx, nil, unixPrefix+path); err == nil || ctx.Err() == nil {
		t.Errorf("the sidecar has not waited: %v", err)
	}
}
