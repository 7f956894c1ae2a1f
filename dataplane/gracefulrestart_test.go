package dataplane

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/wait"
)

// TestGracefulRestart checks that a proxy can replace another one: no connection is refused or reset, all requests get
// responses, the control plane does not notice that the first proxy stops, and the second one writes the ring to disk.
func TestGracefulRestart(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	node.forgetRequests()
	dir := t.TempDir()
	edit := func(c *Config) {
		patient(c)
		c.DataDir = dir
	}
	first, firstControl := start(t, ringOf(t, 1, 1, up("n1", node.address())), edit)
	idle := dial(t, first)
	load := startLoad(t, first.Addr(), 8)
	load.await(100)
	clients, admin, err := first.ListenerFiles()
	if err != nil {
		t.Fatal(err)
	}
	second, secondControl := start(t, ringOf(t, 2, 1, up("n1", node.address())), edit, func(c *Config) {
		c.ID, c.Predecessor = "", &Predecessor{ID: first.ID(), Clients: clients, Admin: admin}
	})
	first.FinishRestart()
	closed := make(chan error, 1)
	go func() { closed <- first.Close(t.Context()) }()
	awaitClosed(t, first.ports.Clients)
	askUntilClosed(t, idle) // at once, because the first proxy closes idle connections after a few seconds
	load.await(load.served.Load() + 200)
	wait.For(t, "the first proxy to close the connections of the load", func() bool { return first.server.Clients() == 0 })
	load.end()
	if err := <-closed; err != nil {
		t.Error(err)
	}
	if second.ID() != first.ID() || second.Addr() != first.Addr() || second.AdminAddr() != first.AdminAddr() {
		t.Errorf("%s at %s, %s replaced %s at %s, %s", second.ID(), second.Addr(), second.AdminAddr(), first.ID(), first.Addr(), first.AdminAddr())
	}
	for _, control := range []*fakeControl{firstControl, secondControl} {
		for _, beat := range control.received() {
			if beat.Leaving || beat.Address != first.Addr() {
				t.Errorf("the control plane received the beat %+v", beat)
			}
		}
	}
	if status, body := get(t, second, "/v1/ring"); status != 200 || !strings.Contains(body, `"number":2`) {
		t.Errorf("the admin port returned %d %s", status, body)
	}
}

// awaitClosed waits until a proxy has closed its listener.
func awaitClosed(t *testing.T, listener net.Listener) {
	t.Helper()
	wait.For(t, "the listener to close", func() bool {
		copied, err := transport.ListenerFile(listener)
		_ = copied.Close()
		return err != nil
	})
}

// askUntilClosed sends requests until a response says that the connection closes, and checks that it does.
func askUntilClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	reader := bufio.NewReader(conn)
	for last := false; !last; {
		send(t, conn, getA)
		response, body := readResponse(t, reader)
		if response.StatusCode != 200 || body != "ok" {
			t.Fatalf("got %s %s", response.Status, body)
		}
		last = response.Close
	}
	if rest, err := io.ReadAll(reader); err != nil || len(rest) > 0 {
		t.Errorf("after the last response: %q, %v", rest, err)
	}
}

// TestAbortRestart checks that a proxy continues if the one that should replace it cannot start, and writes the ring to
// disk again.
func TestAbortRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	node := startNode(t, resp(okResponse))
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.DataDir = dir })
	clients, admin, err := proxy.ListenerFiles()
	if err != nil {
		t.Fatal(err)
	}
	config := NewConfig()
	config.Logger, config.FirstWait = discard, 10*time.Millisecond
	config.Predecessor = &Predecessor{ID: proxy.ID(), Clients: clients, Admin: admin}
	if _, err := open(config, newFakeControl(nil)); !errors.Is(err, errNoRing) {
		t.Fatalf("got %v", err)
	}
	fake.publish(ringOf(t, 2, 1, up("n1", node.address())))
	wait.For(t, "ring 2", func() bool { return proxy.first.routes.Ring().Version().Number == 2 })
	proxy.AbortRestart()
	served(t, proxy, getA, "ok")
	if err := proxy.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	again, _ := start(t, nil, func(c *Config) { c.DataDir, c.FirstWait = dir, 10*time.Millisecond })
	if got := again.first.routes.Ring().Version().Number; got != 2 {
		t.Errorf("the ring on disk has version %d", got)
	}
}

// TestGracefulRestartAdmin checks that a client gets a response that had connected to the admin port before the proxy
// was replaced.
func TestGracefulRestartAdmin(t *testing.T) {
	t.Parallel()
	view := ringOf(t, 1, 1, up("n1", "127.0.0.1:1"))
	first, _ := start(t, view)
	early, err := net.Dial("tcp", first.AdminAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = early.Close() }()
	wait.For(t, "the connection to be accepted", func() bool { return first.admin.Connections() == 1 })
	clients, admin, err := first.ListenerFiles()
	if err != nil {
		t.Fatal(err)
	}
	start(t, view, func(c *Config) { c.Predecessor = &Predecessor{ID: first.ID(), Clients: clients, Admin: admin} })
	first.FinishRestart()
	closed := make(chan error, 1)
	go func() { closed <- first.Close(t.Context()) }()
	awaitClosed(t, first.ports.Admin)
	_, _ = io.WriteString(early, "GET /readyz HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	if got, _ := listen(t, early); !strings.HasPrefix(got, "HTTP/1.1 200 ") {
		t.Errorf("the client got %q", got)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}
