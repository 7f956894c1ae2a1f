package dataplane

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

const (
	// upgradeFields are the header lines of a WebSocket client's request.
	upgradeFields = "Host: h\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
	// upgradeResponse is a node's response, as the proxy forwards it.
	upgradeResponse = "HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
	// movedFrame and leavingFrame are Close frames with the codes 1012 and 1001.
	movedFrame   = "\x88\x07\x03\xf4moved"
	leavingFrame = "\x88\x09\x03\xe9leaving"
	hello        = "\x81\x05hello" // unmasked, because the node sends it back
)

// startUpgradeNode starts a node that calls a function for each connection, after the head of its first request.
func startUpgradeNode(t testing.TB, talk func(conn net.Conn, head string)) *rawNode {
	return startConnNode(t, func(n *rawNode, conn net.Conn) {
		if conn, head := readHead(conn); head != "" {
			if n.record(received{raw: head}) {
				talk(conn, head)
			}
		}
	})
}

// startEcho starts a node that upgrades to WebSocket and sends back what it receives.
func startEcho(t testing.TB) *rawNode {
	return startUpgradeNode(t, func(conn net.Conn, _ string) {
		_, _ = io.WriteString(conn, upgradeResponse)
		_, _ = io.Copy(conn, conn)
	})
}

// bufferedConn is a connection with a buffer that may have data.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (b bufferedConn) Read(p []byte) (int, error) { return b.reader.Read(p) }

// readHead reads the head of a request. It returns the connection for the data after it, and "" if there is no complete
// head.
func readHead(conn net.Conn) (rest net.Conn, head string) {
	reader := bufio.NewReader(conn)
	for !strings.HasSuffix(head, "\r\n\r\n") {
		line, err := reader.ReadString('\n')
		if err != nil {
			return conn, ""
		}
		head += line
	}
	return bufferedConn{conn, reader}, head
}

func send(t testing.TB, conn net.Conn, data string) {
	t.Helper()
	_ = conn.SetWriteDeadline(time.Now().Add(wait.Limit))
	if _, err := io.WriteString(conn, data); err != nil {
		t.Fatal(err)
	}
}

// expect reads as many bytes as it wants, and compares them.
func expect(t testing.TB, conn net.Conn, want string) {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	got := make([]byte, len(want))
	if n, err := io.ReadFull(conn, got); err != nil || string(got) != want {
		t.Fatalf("received %q, %v, want %q", got[:n], err, want)
	}
}

// expectEnd checks that the connection ends without further data.
func expectEnd(t testing.TB, conn net.Conn) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
		t.Fatalf("received %q, %v, want the end", rest, err)
	}
}

// openTunnel upgrades a connection for a key.
func openTunnel(t testing.TB, proxy *Proxy, key string) net.Conn {
	t.Helper()
	conn := dial(t, proxy)
	send(t, conn, "GET /kv/"+key+" HTTP/1.1\r\n"+upgradeFields+"\r\n")
	expect(t, conn, upgradeResponse)
	return conn
}

// TestTunnelMisdirected checks that a 421 is handled as for any request, and that a ring older than the 421 does not
// close the tunnel.
func TestTunnelMisdirected(t *testing.T) {
	t.Parallel()
	echo := startEcho(t)
	old := startNode(t, resp("HTTP/1.1 421 Misdirected Request\r\nStead-Epoch: 9\r\nStead-Owner: n2\r\nContent-Length: 0\r\n\r\n"))
	nodes := []ring.Node{up("n1", old.address()), up("n2", echo.address())}
	proxy, control := start(t, ringWithOwner(t, 1, 1, 0, nodes...))
	conn := openTunnel(t, proxy, "a")
	if got := echo.next(t).raw; !strings.Contains(got, "Stead-Epoch: 9\r\n") {
		t.Errorf("the node got %q", got)
	}
	current := proxy.first.routes.Ring()
	control.publish(ringWithOwner(t, 2, 8, 0, nodes...)) // still older than the 421
	<-current.Superseded
	current = proxy.first.routes.Ring()
	control.publish(ringWithOwner(t, 3, 9, 1, nodes...)) // as in the 421
	<-current.Superseded
	send(t, conn, hello)
	expect(t, conn, hello)
	control.publish(ringWithOwner(t, 4, 10, 0, nodes...)) // the slot moves
	expect(t, conn, movedFrame)
}

// ringWithOwner returns a ring in which one node holds all slots.
func ringWithOwner(t testing.TB, number uint64, epoch uint64, owner ring.NodeIndex, nodes ...ring.Node) *ring.View {
	return ringWithOwners(t, number, epoch, nodes, func(int) ring.NodeIndex { return owner })
}

func ringWithOwners(t testing.TB, number, epoch uint64, nodes []ring.Node, owner func(slot int) ring.NodeIndex) *ring.View {
	t.Helper()
	return viewOf(t, number, func(table *ring.Table) {
		table.Nodes = nodes
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = api.Epoch(epoch), owner(slot)
		}
	}, func(*api.Settings) {})
}

// TestTunnelsOfMovedSlots checks that, of a thousand WebSockets, only those whose slots move are closed, with a Close
// frame.
func TestTunnelsOfMovedSlots(t *testing.T) {
	t.Parallel()
	const clients, opening, moves = 1000, 10, 16
	nodes := []ring.Node{up("n1", startEcho(t).address()), up("n2", startEcho(t).address())}
	before := ringWithOwners(t, 1, 1, nodes, func(slot int) ring.NodeIndex { return ring.NodeIndex(slot % 2) })
	proxy, control := start(t, before, patient)
	conns := make([]net.Conn, clients)
	for i := range conns {
		conns[i] = dial(t, proxy)
		send(t, conns[i], "GET /kv/"+fmt.Sprint(i)+" HTTP/1.1\r\n"+upgradeFields+"\r\n")
		if i >= opening { // a slow machine could not connect to the nodes for all of them at once
			expect(t, conns[i-opening], upgradeResponse)
		}
	}
	for _, conn := range conns[clients-opening:] {
		expect(t, conn, upgradeResponse)
	}
	after := ringWithOwners(t, 2, 2, nodes, func(slot int) ring.NodeIndex {
		if slot < moves {
			return ring.NodeIndex((slot + 1) % 2)
		}
		return ring.NodeIndex(slot % 2)
	})
	control.publish(after)
	moved := 0
	for i, conn := range conns {
		if after.Slot(fmt.Append(nil, i)) < moves {
			moved++
			expect(t, conn, movedFrame)
			expectEnd(t, conn)
			_ = conn.Close()
			continue
		}
		send(t, conn, hello)
		expect(t, conn, hello)
	}
	wait.For(t, "only the other tunnels to be left", func() bool { return valueOf(proxy, "tunnels") == clients-moved })
	if got := valueOf(proxy, "tunnels_moved_total"); moved == 0 || got != moved {
		t.Errorf("%d tunnels were closed, %d are counted", moved, got)
	}
}

// TestTunnelsHold checks that, with OnMoveHold, a tunnel stays open when its slot moves.
func TestTunnelsHold(t *testing.T) {
	t.Parallel()
	nodes := []ring.Node{up("n1", startEcho(t).address()), up("n2", startEcho(t).address())}
	proxy, control := start(t, ringWithOwner(t, 1, 1, 0, nodes...), func(c *Config) { c.OnMove = forward.OnMoveHold })
	conn := openTunnel(t, proxy, "a")
	current := proxy.first.routes.Ring()
	control.publish(ringWithOwner(t, 2, 2, 1, nodes...))
	<-current.Superseded
	send(t, conn, hello)
	expect(t, conn, hello)
}

// TestTunnelsClosed checks that when one side closes a tunnel, the other side is closed, too.
func TestTunnelsClosed(t *testing.T) {
	t.Parallel()
	leave := make(chan struct{})
	node := startUpgradeNode(t, func(conn net.Conn, head string) {
		_, _ = io.WriteString(conn, upgradeResponse)
		if strings.Contains(head, "/kv/leaves") {
			<-leave
			return
		}
		_, _ = io.Copy(io.Discard, conn)
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	client := openTunnel(t, proxy, "leaves")
	close(leave)
	expectEnd(t, client)
	_ = client.Close()
	gone := openTunnel(t, proxy, "stays").(*net.TCPConn)
	_ = gone.SetLinger(0)
	_ = gone.Close()
	wait.For(t, "the end of both tunnels", func() bool { return valueOf(proxy, "tunnels") == 0 && node.connections() == 0 })
}

// TestTunnelsIdle checks that an idle tunnel is closed after TunnelIdle.
func TestTunnelsIdle(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", startEcho(t).address())), func(c *Config) { c.TunnelIdle = 50 * time.Millisecond })
	expect(t, openTunnel(t, proxy, "a"), "\x88\x06\x03\xe9idle")
}

// TestTunnelsDrain checks that Close waits for tunnels, and closes the remaining ones shortly before its context ends.
func TestTunnelsDrain(t *testing.T) {
	t.Parallel()
	node := startEcho(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	conns := []net.Conn{openTunnel(t, proxy, "a"), openTunnel(t, proxy, "b")}
	var closing sync.WaitGroup
	closing.Go(func() {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := proxy.Close(ctx); err != nil {
			t.Errorf("closing: %v", err)
		}
	})
	wait.For(t, "the proxy to begin its stop", func() bool { return proxy.leaving.Load() })
	for _, conn := range conns {
		send(t, conn, hello)
		expect(t, conn, hello)
	}
	_ = conns[0].Close()
	wait.For(t, "one tunnel to be left", func() bool { return valueOf(proxy, "tunnels") == 1 })
	expect(t, conns[1], leavingFrame)
	expectEnd(t, conns[1])
	_ = conns[1].Close()
	closing.Wait()
	wait.For(t, "the end of all connections", func() bool { return node.connections() == 0 })
}

// TestTunnelsOverTLS checks a tunnel with TLS on both sides.
func TestTunnelsOverTLS(t *testing.T) {
	t.Parallel()
	issue := authority.New(t)
	security := issue.Security(transport.RoleNode, "n1")
	listener, err := security.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		rest, _ := readHead(conn)
		_, _ = io.WriteString(conn, upgradeResponse)
		_, _ = io.Copy(conn, rest)
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
	nodes := []ring.Node{up("n1", listener.Addr().String()), up("n2", "127.0.0.1:1")}
	proxy, control := start(t, ringWithOwner(t, 1, 1, 0, nodes...), func(c *Config) {
		c.Security = issue.Security(transport.RoleProxy, "p1")
		c.SecurityClients = c.Security
	})
	files := issue.Files(transport.RoleOperator, "ann")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", proxy.Addr(), &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	send(t, conn, "GET /kv/a HTTP/1.1\r\n"+upgradeFields+"\r\n"+hello)
	expect(t, conn, upgradeResponse+hello)
	send(t, conn, hello+hello)
	expect(t, conn, hello+hello)
	control.publish(ringWithOwner(t, 2, 2, 1, nodes...))
	expect(t, conn, movedFrame)
	expectEnd(t, conn)
}

// TestTunnelWithoutAKey checks that tunnels need no key if requests do not.
func TestTunnelWithoutAKey(t *testing.T) {
	t.Parallel()
	node := startEcho(t)
	view := viewOf(t, 1, func(table *ring.Table) { table.Nodes = []ring.Node{up("n1", node.address())} },
		func(settings *api.Settings) { settings.NoKey = api.NoKeyAny })
	proxy, _ := start(t, view)
	conn := dial(t, proxy)
	send(t, conn, "GET / HTTP/1.1\r\n"+upgradeFields+"\r\n")
	expect(t, conn, upgradeResponse)
	if got := node.next(t).raw; strings.Count(got, "Stead-") != 2 || !strings.Contains(got, nodeHeaders(view, "n1")) {
		t.Errorf("the node got %q", got)
	}
}
