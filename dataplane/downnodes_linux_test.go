package dataplane

import (
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// fullPort returns an address at which nothing responds to new connections, as if its machine had vanished.
func fullPort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	raw, err := listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	for {
		conn, err := net.DialTimeout("tcp", listener.Addr().String(), 200*time.Millisecond)
		if err != nil {
			return listener.Addr().String()
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
}

// TestDownNodeConnecting checks that a request stops connecting to a node that has vanished, and is sent to the new node,
// whatever its method.
func TestDownNodeConnecting(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"", api.SchemeH2C} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			n1, n2 := scheme+fullPort(t), startMuxed(t, func(http.ResponseWriter, *http.Request) {})
			proxy, control := start(t, ringOf(t, 1, 1, up("n1", n1)), longDeadline)
			conn := dial(t, proxy)
			send(t, conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\nConnection: close\r\n\r\nhi")
			wait.For(t, "the request to reach its node", func() bool { return proxy.first.nodes.Of("n1").InFlight.Load() == 1 })
			began := time.Now()
			control.publish(ringAfterFailure(t, n1, n2, 1))
			if got, _ := listen(t, conn); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
				t.Errorf("got %q", got)
			}
			if took := time.Since(began); took > proxy.settings.current().Deadline/2 {
				t.Errorf("the response took %v", took)
			}
		})
	}
}
