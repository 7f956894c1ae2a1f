package backlog

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

func listen(t testing.TB, network, address string) net.Listener {
	listener, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}

func TestRoomOfListeners(t *testing.T) {
	f := func(prefix string, listener net.Listener) {
		t.Helper()
		address := listener.Addr()
		awaitRoom := func(want int) {
			t.Helper()
			wait.For(t, "the room at "+address.String(), func() bool { return Sockets(ownSocket).roomAt(prefix+address.String()) == want })
		}
		for range 3 {
			conn, err := net.Dial(address.Network(), address.String())
			if err != nil {
				t.Fatal(err)
			}
			_ = conn.Close() // it stays in the queue
		}
		awaitRoom(lengthMax - 3)
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		awaitRoom(lengthMax - 2)
		_ = listener.Close()
		awaitRoom(lengthMax)
	}
	listen(t, "tcp", "127.0.0.1:0")
	listen(t, "unix", filepath.Join(t.TempDir(), "other"))
	f("", listen(t, "tcp", "127.0.0.1:0"))
	f("unix:", listen(t, "unix", filepath.Join(t.TempDir(), "socket")))
}

func BenchmarkLook(b *testing.B) {
	address := listen(b, "tcp", "127.0.0.1:0").Addr().String()
	for b.Loop() {
		Sockets(ownSocket).roomAt(address)
	}
}
