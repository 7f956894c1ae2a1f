package transport

import (
	"net"
	"sync/atomic"
	"testing"
)

// The kernel accepts a connection although the process never takes it.
func TestOnAccepted(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := func(want bool) {
		t.Helper()
		var got atomic.Bool
		conn, err := Security{}.Dial(OnAccepted(t.Context(), func() { got.Store(true) }), listener.Addr().String(), Identity{})
		if err == nil {
			_ = conn.Close()
		}
		if got.Load() != want {
			t.Errorf("accepted: %v, want %v; %v", got.Load(), want, err)
		}
	}
	f(true)
	_ = listener.Close()
	f(false)
}
