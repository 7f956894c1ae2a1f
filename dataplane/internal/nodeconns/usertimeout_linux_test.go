package nodeconns

import (
	"context"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/http/upstream"
)

// TestUserTimeout checks that the kernel gives up a connection to a node before the requests on it time out, also while no
// data is sent.
func TestUserTimeout(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	f := func(deadline, want time.Duration, scheme string) {
		t.Helper()
		nodes := &Transports{timeouts: func() (_, _ time.Duration) { return deadline, time.Minute }}
		conn, err := nodes.DialNode(context.Background(), upstream.Target{Node: "n1", Address: scheme + listener.Addr().String()})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var got, idle int
		if controlErr := raw.Control(func(fd uintptr) {
			got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			idle, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
		}); controlErr != nil || err != nil {
			t.Fatal(controlErr, err)
		}
		if time.Duration(got)*time.Millisecond != want {
			t.Errorf("TCP_USER_TIMEOUT is %d ms for a deadline of %v", got, deadline)
		}
		if 2*time.Duration(idle)*time.Second > want {
			t.Errorf("the first probe is sent after %d s, too late for a time-out after %v", idle, want)
		}
	}
	f(10*time.Second, 7500*time.Millisecond, "")
	f(10*time.Second, 7500*time.Millisecond, "h2c://")
	f(time.Hour, 20*time.Second, "")
}
