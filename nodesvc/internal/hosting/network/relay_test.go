package network

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

func connectedPair(t *testing.T) (client, server *net.TCPConn) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err == nil {
		server, err = listener.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

// TestHostThatTakesNothing: the relay waits for as long as the program does. After that, the host must not see a complete stream.
func TestHostThatTakesNothing(t *testing.T) {
	program, inner := connectedPair(t)
	outer, host := connectedPair(t)
	var checks atomic.Int64
	var isClosed, hasEnded atomic.Bool
	r := &relay{inner: inner, outer: outer, stallTime: 10 * time.Millisecond, hasClosed: func() bool {
		checks.Add(1)
		return isClosed.Load()
	}}
	go func() { _, _ = program.Write(make([]byte, 64<<20)) }() // the test's end stops it
	go func() {
		r.run(t.Context())
		hasEnded.Store(true)
	}()
	wait.For(t, "three checks", func() bool { return checks.Load() >= 3 })
	if r.isBroken.Load() {
		t.Fatal("the relay has given up before the program")
	}
	isClosed.Store(true)
	wait.For(t, "the relay to end", hasEnded.Load)
	if _, err := io.Copy(io.Discard, host); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the host's stream ends with %v", err)
	}
}
