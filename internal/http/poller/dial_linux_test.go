//go:build linux && (amd64 || arm64)

package poller

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api/transport"
)

func TestDialHasTheAddresses(t *testing.T) {
	accepted, dialed := newRig(t, true, "127.0.0.1:0").connectBoth(t)
	if dialed.LocalAddr().String() != accepted.RemoteAddr().String() || dialed.RemoteAddr().String() != accepted.LocalAddr().String() {
		t.Errorf("the connection from %v to %v is said to be from %v to %v", accepted.RemoteAddr(), accepted.LocalAddr(), dialed.LocalAddr(), dialed.RemoteAddr())
	}
}

// A proxy learns in this way that it reaches a node that gets no requests.
func TestDialReportsAnAcceptedConnection(t *testing.T) {
	r := newRig(t, true, "127.0.0.1:0")
	f := func(want bool) {
		t.Helper()
		got := false
		_, err := transport.Security{Poller: r.Poller}.Dial(transport.OnAccepted(t.Context(), func() { got = true }), r.listener.Addr().String(), transport.Identity{})
		if got != want {
			t.Errorf("accepted: %t, want %t; %v", got, want, err)
		}
	}
	f(true)
	check(t, r.listener.Close())
	f(false)
}

// A listener whose queue is full drops new handshakes, as a distant or lost host would.
func TestDialThatWaits(t *testing.T) {
	r := newRig(t, true, "127.0.0.1:0")
	address := r.listener.Addr().String()
	check(t, unix.Listen(int(r.listener.(*listener).socket.fd), 0))
	_, err := r.Dial(t.Context(), address, patience)
	check(t, err)
	awaitArrival(t, r.listener.(*listener).socket, unix.POLLIN)

	_, err = r.Dial(t.Context(), address, time.Millisecond)
	wantError(t, err, os.ErrDeadlineExceeded)
	if timeout, ok := err.(net.Error); !ok || !timeout.Timeout() {
		t.Errorf("%v is no timeout", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(time.Millisecond, cancel)
	_, err = r.Dial(ctx, address, time.Hour)
	wantError(t, err, context.Canceled)

	dialWhile := func(do func()) error { // the kernel repeats the handshake after a second
		time.AfterFunc(10*time.Millisecond, do)
		_, err := r.Dial(t.Context(), address, patience)
		return err
	}
	check(t, dialWhile(func() { _, _ = r.listener.Accept() }))
	awaitArrival(t, r.listener.(*listener).socket, unix.POLLIN)
	wantError(t, dialWhile(func() { _ = r.listener.Close() }), syscall.ECONNREFUSED)
}
