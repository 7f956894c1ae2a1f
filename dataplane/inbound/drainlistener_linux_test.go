package inbound

import (
	"net"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/wait"
)

// drainQueue connects a client to a listener, and drains its queue while that client waits to be accepted.
func drainQueue(t *testing.T) (listener net.Listener, client net.Conn, drained <-chan struct{}) {
	t.Helper()
	listener, err := (transport.Security{}).Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	if client, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	done := make(chan struct{})
	go func() {
		defer close(done)
		drainAcceptQueue(t.Context(), listener)
	}()
	return listener, client, done
}

// TestDrainAcceptQueue checks that waiting connections can be accepted, and that no others can be made.
func TestDrainAcceptQueue(t *testing.T) {
	listener, early, drained := drainQueue(t)
	select {
	case <-drained:
		t.Fatal("the queue counts as drained, but a connection waits in it")
	case <-time.After(10 * handshakeDelay):
	}
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	<-drained
	if late, err := net.DialTimeout("tcp", listener.Addr().String(), 10*handshakeDelay); err == nil {
		_ = late.Close()
		t.Error("a client could connect after the queue was drained")
	}
	if _, err := early.Write([]byte("x")); err != nil {
		t.Error(err)
	}
	if n, err := conn.Read(make([]byte, 1)); n != 1 {
		t.Errorf("cannot read what the client sent: %v", err)
	}
}

// TestDrainAcceptQueueTimeout checks that connections that are never accepted do not delay the drain forever.
func TestDrainAcceptQueueTimeout(t *testing.T) {
	_, _, drained := drainQueue(t)
	select {
	case <-drained:
	case <-time.After(wait.Limit):
		t.Error("the drain still waits for a connection that is not accepted")
	}
}
