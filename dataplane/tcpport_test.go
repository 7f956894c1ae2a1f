package dataplane

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func openTCP(t *testing.T, proxy *Proxy, node string) *net.TCPConn {
	t.Helper()
	conn := dialTCP(t, proxy, 1)
	expect(t, conn, node)
	return conn
}

func expectEcho(t *testing.T, conn net.Conn) {
	t.Helper()
	send(t, conn, "ping")
	expect(t, conn, "ping")
}

func TestTCPOnMove(t *testing.T) {
	t.Parallel()
	n1, n2 := startGreeter(t, "n1"), startGreeter(t, "n2")
	for _, policy := range []forward.TunnelMovePolicy{forward.OnMoveClose, forward.OnMoveHold} {
		proxy, control := start(t, ringOf(t, 1, 1, n1), patient, byClientIP, func(c *Config) { c.OnMove = policy })
		conn := openTCP(t, proxy, "n1")
		control.publish(ringOf(t, 2, 2, n2))
		wait.For(t, "the new ring", func() bool { return proxy.first.routes.Ring().Version().Number == 2 })
		expectEcho(t, openTCP(t, proxy, "n2"))
		if policy == forward.OnMoveHold {
			expectEcho(t, conn)
		} else {
			expectReset(t, conn)
		}
	}
}

// TestTCPNodeGetsAnotherAddress: the former server still runs, and must not go on serving the key beside the new one.
func TestTCPNodeGetsAnotherAddress(t *testing.T) {
	t.Parallel()
	proxy, control := start(t, ringOf(t, 1, 1, startGreeter(t, "n1")), patient, byClientIP)
	conn := openTCP(t, proxy, "n1")
	control.publish(ringOf(t, 2, 1, up("n1", startGreeter(t, "n2").Address)))
	expectReset(t, conn)
	expectEcho(t, openTCP(t, proxy, "n2"))
}

// TestTCPWaitsForItsNode: a client does not notice that its first node refuses connections, if another one gets the slot.
func TestTCPWaitsForItsNode(t *testing.T) {
	t.Parallel()
	gone, n2 := up("n1", cluster.FreeAddress(t)), startGreeter(t, "n2")
	unlessLate(t, forward.DialTimeout/2, func() error {
		proxy, control := start(t, ringOf(t, 1, 1, gone), patient, byClientIP)
		conn := dialTCP(t, proxy, 1)
		defer conn.Close()
		send(t, conn, "early")
		wait.For(t, "a retry", func() bool { return valueOf(proxy, "upstream_retries_total") > 0 })
		control.publish(ringOf(t, 2, 2, n2))
		got := make([]byte, len("n2early"))
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != "n2early" {
			return fmt.Errorf("received %q, %v", got, err)
		}
		return nil
	})

	proxy, _ := start(t, ringOf(t, 1, 1, gone), byClientIP, func(c *Config) { c.Deadline = quiet })
	expectResetFrom(t, proxy, 1)
	metric(t, proxy, `stead_proxy_tcp_connections_total{problem="owner_down"} 1`)
}

func TestTCPToCaches(t *testing.T) {
	t.Parallel()
	view := ringOfHosts(t, 1, func(s *api.Settings) { s.Cache = true }, up("n1", cluster.FreeAddress(t)), startTLSGreeter(t, "n2"))
	proxy, _ := start(t, view, patient, byServerName)
	if got := greeting(asClientOf(keyAt(view, "n1")+".example.com", dialTCP(t, proxy, 1))); got != "n2" {
		t.Errorf("a client of a dead cache gets %q", got)
	}
}

// TestTCPAtDownNode: the proxy asks such a node whether it lives, but not in HTTP, which Redis takes for an attack.
func TestTCPAtDownNode(t *testing.T) {
	t.Parallel()
	node := startConnNode(t, func(n *rawNode, conn net.Conn) {
		_, _ = io.WriteString(conn, "n1")
		var all strings.Builder
		_, _ = io.Copy(io.MultiWriter(&all, conn), conn)
		n.record(received{raw: all.String()})
	})
	visibly := func(c *Config) { c.Security.Dialer = new(net.Dialer) } // otherwise the ping does not even reach the server
	proxy, control := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, byClientIP, visibly)
	conn := openTCP(t, proxy, "n1")
	control.publish(ringOf(t, 2, 1, ring.Node{ID: "n1", Address: node.address(), Status: ring.StatusDown}))
	wait.For(t, "a ping", func() bool { return len(node.requests) > 0 })
	if ping := <-node.requests; ping.raw != "" {
		t.Errorf("the node has received %q", ping.raw)
	}
	expectEcho(t, conn)
}

func TestTCPLimits(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1, startGreeter(t, "n1")), patient, byClientIP, func(c *Config) { c.Connections, c.ConnectionsPerAddress = 2, 1 })
	first := openTCP(t, proxy, "n1")
	expectResetFrom(t, proxy, 1)
	wait.For(t, "one client", func() bool { return proxy.server.Clients() == 1 })
	expect(t, dialTCP(t, proxy, 2), "n1")
	expectResetFrom(t, proxy, 3)
	metric(t, proxy, `stead_proxy_tcp_connections_total{problem="too_many_connections"} 2`)
	expect(t, dial(t, proxy), "HTTP/1.1 503")
	expectEcho(t, first)

	impatient, _ := start(t, ringOf(t, 1, 1, startGreeter(t, "n1")), byClientIP, func(c *Config) { c.TunnelIdle = expiring })
	expectResetFrom(t, impatient, 1)
}

// TestTCPBulk sends data in both directions at once.
func TestTCPBulk(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1, startGreeter(t, "n1")), patient, byClientIP)
	conn := openTCP(t, proxy, "n1")
	data := make([]byte, 16<<20)
	_, _ = rand.Read(data)
	go func() {
		_, _ = conn.Write(data)
		_ = conn.CloseWrite()
	}()
	if got, err := io.ReadAll(conn); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("received %d of %d bytes, or others: %v", len(got), len(data), err)
	}
	if runtime.GOOS == "linux" && proxy.dispatcher.Pipes().Bytes.Load() == 0 {
		t.Error("nothing was spliced")
	}
	metric(t, proxy, "stead_proxy_tcp_to_nodes_bytes_total 1.6777216e+07")
	metric(t, proxy, "stead_proxy_tcp_to_clients_bytes_total 1.6777218e+07")
}

// TestTCPEnds: the client can go on after the node has closed its side, and neither takes the other's reset for a regular end.
func TestTCPEnds(t *testing.T) {
	t.Parallel()
	accepted := make(chan *net.TCPConn)
	node := startConnNode(t, func(n *rawNode, conn net.Conn) {
		accepted <- conn.(*net.TCPConn)
		<-n.stopping
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, byClientIP)

	client, server := dialTCP(t, proxy, 1), <-accepted
	_ = server.CloseWrite()
	expectEnd(t, client)
	send(t, client, "more")
	expect(t, server, "more")

	f := func(failing, other *net.TCPConn) {
		t.Helper()
		send(t, failing, "a part")
		expect(t, other, "a part")
		_ = failing.SetLinger(0)
		_ = failing.Close()
		expectReset(t, other)
	}
	f(dialTCP(t, proxy, 1), <-accepted)
	client = dialTCP(t, proxy, 1)
	f(<-accepted, client)
}

// TestTCPDrain: a proxy that stops waits for its connections, also for one whose hello is still to come.
func TestTCPDrain(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOfHosts(t, 1, asUsual, startTLSGreeter(t, "n1")), patient, byServerName, onOwnAddress)
	late := dialTCP(t, proxy, 1)
	idle := dial(t, proxy)
	ctx, abort := context.WithCancel(t.Context())
	defer abort()
	closed := make(chan error, 1)
	go func() { closed <- proxy.Close(ctx) }()
	expectEnd(t, idle)
	conn := asClientOf("a.example.com", late)
	expect(t, conn, "n1")
	expectEcho(t, conn)
	abort()
	expectReset(t, late)
	if err := <-closed; !errors.Is(err, context.Canceled) {
		t.Errorf("Close returned %v", err)
	}
}

// TestTCPGracefulRestart: the replaced proxy keeps its connection, until the slot moves.
func TestTCPGracefulRestart(t *testing.T) {
	t.Parallel()
	n1, n2 := startGreeter(t, "n1"), startGreeter(t, "n2")
	first, control := start(t, ringOf(t, 1, 1, n1), patient, byClientIP)
	kept := openTCP(t, first, "n1")
	tcp, errTCP := first.TCPListenerFile()
	clients, admin, err := first.ListenerFiles()
	if err := errors.Join(err, errTCP); err != nil {
		t.Fatal(err)
	}
	start(t, ringOf(t, 2, 2, n2), patient, byClientIP, func(c *Config) {
		c.Predecessor = &Predecessor{ID: first.ID(), Clients: clients, Admin: admin, TCP: tcp}
	})
	first.FinishRestart()
	closed := make(chan error, 1)
	go func() { closed <- first.Close(t.Context()) }()
	awaitClosed(t, first.ports.TCP)
	expectEcho(t, openTCP(t, first, "n2"))
	expectEcho(t, kept)

	control.publish(ringOf(t, 2, 2, n2))
	expectReset(t, kept)
	_ = kept.Close()
	if err := <-closed; err != nil {
		t.Error(err)
	}
}
