//go:build linux && (amd64 || arm64)

package poller

import (
	"io"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"golang.org/x/net/nettest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for what must happen.
const patience = 30 * time.Second

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is a poller with a listener.
type rig struct {
	*Poller
	listener net.Listener
}

// inBothWays runs a test with io_uring, if the kernel allows it, and without.
func inBothWays(t *testing.T, test func(*testing.T, rig)) {
	for name, useIOUring := range map[string]bool{"batches": true, "single": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newRig(t, useIOUring, "127.0.0.1:0"))
		})
	}
}

func newRig(t *testing.T, useIOUring bool, address string) rig {
	p, err := New(useIOUring)
	check(t, err)
	t.Cleanup(p.Close)
	tcp, err := net.Listen("tcp", address)
	check(t, err)
	listener, err := p.Listen(tcp.(*net.TCPListener))
	check(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return rig{p, listener}
}

// connect returns a connection of the poller, and its other end in Go's poller.
func (r rig) connect(t testing.TB) (*Conn, *net.TCPConn) {
	t.Helper()
	peer, err := net.Dial("tcp", r.listener.Addr().String())
	check(t, err)
	t.Cleanup(func() { _ = peer.Close() })
	conn, err := r.listener.Accept()
	check(t, err)
	check(t, conn.SetDeadline(time.Now().Add(patience)))
	check(t, peer.SetDeadline(time.Now().Add(patience)))
	return conn.(*Conn), peer.(*net.TCPConn)
}

// connectBoth returns both ends of a connection in the poller.
func (r rig) connectBoth(t testing.TB) (accepted, dialed net.Conn) {
	t.Helper()
	dialed, err := r.Dial(t.Context(), r.listener.Addr().String(), patience)
	check(t, err)
	accepted, err = r.listener.Accept()
	check(t, err)
	return accepted, dialed.(*Conn)
}

func TestContractOfNetConn(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		nettest.TestConn(t, func() (net.Conn, net.Conn, func(), error) {
			accepted, dialed := r.connectBoth(t)
			return accepted, dialed, func() { _, _ = accepted.Close(), dialed.Close() }, nil
		})
	})
}

func TestCloseOfPollerEndsWaits(t *testing.T) {
	r := newRig(t, true, "127.0.0.1:0")
	accepted, _ := r.connectBoth(t)
	failed := make(chan error)
	go func() {
		_, err := accepted.Read(make([]byte, 1))
		failed <- err
	}()
	r.Close()
	if err := <-failed; err != io.EOF { // that is the error if the other end is closed first
		wantError(t, err, net.ErrClosed)
	}
	_, err := r.Dial(t.Context(), r.listener.Addr().String(), patience)
	wantError(t, err, net.ErrClosed)
}
