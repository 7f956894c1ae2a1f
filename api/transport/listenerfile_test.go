package transport

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// TestListenerFile: connections from before and after the first listener was closed are accepted by the second one, which has a
// duplicate of its socket.
func TestListenerFile(t *testing.T) {
	first, err := (Security{}).Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := ListenerFile(first)
	if err != nil {
		t.Fatal(err)
	}
	_ = socket.Fd() // as passing it on does
	second, err := (Security{}).ListenFile(socket, ClientPolicy{})
	if err != nil {
		t.Fatal(err)
	}
	defer second.Close()
	accepting := make(chan error, 1)
	go func() {
		conn, err := first.Accept()
		if err == nil {
			_ = conn.Close()
			_, err = first.Accept()
		}
		accepting <- err
	}()
	connect := func() {
		t.Helper()
		conn, err := net.Dial("tcp", first.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	connect()
	_ = first.Close()
	select {
	case err := <-accepting:
		if !errors.Is(err, net.ErrClosed) {
			t.Fatal(err)
		}
	case <-time.After(wait.Limit):
		t.Fatal("Accept of the closed listener still blocks")
	}
	for range 2 {
		connect()
		conn, err := second.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
}

// TestListenFileRefuses: ListenFile accepts only sockets with an address that it is allowed to listen on.
func TestListenFileRefuses(t *testing.T) {
	f := func(open func() (net.Listener, error), want error) {
		t.Helper()
		opened, err := open()
		if err != nil {
			t.Fatal(err)
		}
		defer opened.Close()
		socket, err := ListenerFile(opened)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := (Security{}).ListenFile(socket, ClientPolicy{}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	f(func() (net.Listener, error) { return Security{Insecure: true}.Listen("0.0.0.0:0") }, ErrExposed)

	none, other, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := (Security{}).ListenFile(none, ClientPolicy{}); err == nil {
		t.Error("a pipe was accepted")
	}
}
