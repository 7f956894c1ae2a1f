package dataplane

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/tests/wait"
)

// TestNodesByNameWithoutNameServer checks that a proxy reaches nodes by name although the name server has failed before the
// first request to them, over each protocol.
func TestNodesByNameWithoutNameServer(t *testing.T) {
	t.Parallel()
	// A wait for the name server would delay every attempt; a busy machine delays only some.
	wait.NoError(t, func() error {
		if took := slowestWithoutNameServer(t); took > 2*time.Second {
			return fmt.Errorf("a request took %v", took)
		}
		return nil
	})
}

// slowestWithoutNameServer starts a proxy, silences its name server, and returns how long the slowest of some requests takes.
func slowestWithoutNameServer(t *testing.T) (slowest time.Duration) {
	hello := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }
	server := nameserver.Start(t)
	named := func(name, address string) string {
		server.Set(name, "127.0.0.1")
		return strings.Replace(address, "127.0.0.1", name, 1)
	}
	view := ringOf(t, 1, 1,
		up("n1", named("n1.test", startNode(t, resp("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok")).address())),
		up("n2", named("n2.test", startH2C(t, hello))), up("n3", named("n3.test", startMuxed(t, hello))))
	names := resolver.New(server.Resolver())
	t.Cleanup(names.Close)
	proxy, _ := start(t, view, auto, func(c *Config) { c.Security.Resolver = names })
	for _, name := range []string{"n1.test", "n2.test", "n3.test"} {
		select {
		case <-server.Answered(name):
		case <-time.After(wait.Limit):
			t.Fatalf("the proxy has not looked up %s", name)
		}
	}
	server.Silence()
	request := func(node string) {
		t.Helper()
		began := time.Now()
		response, body := ask(t, proxy, "GET /kv/"+keyAt(view, node)+" HTTP/1.1\r\nHost: h\r\n\r\n")
		if response.StatusCode != 200 {
			t.Fatalf("%s: got %s %q", node, response.Status, body)
		}
		slowest = max(slowest, time.Since(began))
	}
	for range 3 {
		request("n1")
		request("n2")
	}
	wait.For(t, "a request over stead-mux", func() bool {
		request("n3")
		return proxy.first.transports.Mux.Stats.Requests.Load() > 0
	})
	return slowest
}
