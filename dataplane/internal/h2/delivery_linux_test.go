package h2

import (
	"context"
	"net"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/tests/tier"
)

// TestDrainDeliversToSlowClient checks a client that reads only long after the kernel has taken the response, and sends frames meanwhile.
func TestDrainDeliversToSlowClient(t *testing.T) {
	tier.Long(t)
	const size = 256 << 10
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer func() { _ = listener.Close() }()
	socket, err := net.Dial("tcp", listener.Addr().String())
	check(err)
	accepted, err := listener.Accept()
	check(err)
	check(socket.(*net.TCPConn).SetReadBuffer(size / 8))
	check(accepted.(*net.TCPConn).SetWriteBuffer(2 * size))

	config := testConfig()
	config.StreamTimeout = time.Minute
	defer config.Workers.Close()
	open, drain := context.WithCancel(t.Context())
	defer drain()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Serve(open, accepted, config, func(s *Stream) {
			drain()
			respondWith(responseOf(size))(s)
		})
	}()
	defer func() { _ = socket.Close(); <-ended }()

	p := newPeer(socket)
	p.greet(initialWindow(size))
	check(p.WriteWindowUpdate(0, size))
	p.head(1, true, get)
	time.Sleep(3 * goAwayTimeout)
	check(p.WritePing(false, [8]byte{}))
	for received := 0; received < size; {
		frame, err := p.ReadFrame()
		check(err)
		if data, ok := frame.(*http2.DataFrame); ok {
			received += len(data.Data())
		}
	}
}
