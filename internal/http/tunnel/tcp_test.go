package tunnel

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

func expectReset(t *testing.T, conn net.Conn) {
	t.Helper()
	if rest, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("got %q, %v, want a reset", rest, err)
	}
}

// openTCP returns a tunnel in the middle of a transfer in each direction.
func openTCP(t *testing.T) *testTunnel {
	t.Helper()
	tunnel := open(t, func(c *Config) { c.Protocol = TCP })
	send(t, tunnel.client, []byte("up"))
	expect(t, tunnel.node, []byte("up"))
	send(t, tunnel.node, []byte("down"))
	expect(t, tunnel.client, []byte("down"))
	return tunnel
}

// Neither side takes a cut for the other side's end.
func TestCutTransfersAreReset(t *testing.T) {
	f := func(cut func(*Tunnel)) {
		t.Helper()
		tunnel := openTCP(t)
		cut(tunnel.Tunnel)
		expectReset(t, tunnel.client)
		expectReset(t, tunnel.node)
	}
	for _, reason := range []CloseReason{Moved, Leaving, Idle, Down, Closed} {
		f(func(tunnel *Tunnel) { tunnel.End(reason) })
	}
	f(func(tunnel *Tunnel) { _ = tunnel.client.Conn.Close() })
	f(func(tunnel *Tunnel) { _, _ = tunnel.client.Conn.Close(), tunnel.node.Conn.Close() }) // as the kernel does for a killed process
}

// A side that has got all is not reset, so the kernel still delivers what it holds for that side.
func TestWholeTransferOutlastsACut(t *testing.T) {
	f := func(tunnel *testTunnel, sender, receiver *net.TCPConn) {
		t.Helper()
		send(t, sender, []byte("the rest"))
		_ = sender.CloseWrite()
		expect(t, receiver, []byte("the rest"))
		expectEnd(t, receiver)
		tunnel.End(Moved)
		expectReset(t, sender)
		tunnel.await(t)
		send(t, receiver, []byte("x")) // after a reset, this would fail
	}
	upload, download := openTCP(t), openTCP(t)
	f(upload, upload.client, upload.node)
	f(download, download.node, download.client)
}
