package dataplane

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// newKey returns the key that a response gives the client, or "".
func newKey(t *testing.T, response *http.Response) string {
	t.Helper()
	lines := response.Header.Values("Set-Cookie")
	if len(lines) == 0 {
		return ""
	}
	key, found := strings.CutSuffix(strings.TrimPrefix(lines[0], api.KeyCookie+"="), "; Path=/; HttpOnly; SameSite=Lax")
	if len(lines) != 1 || !found || len(key) != 22 || response.Header.Get("Cache-Control") != `no-cache="set-cookie"` {
		t.Errorf("the response has %q, %q", lines, response.Header.Get("Cache-Control"))
	}
	return key
}

// TestSticky checks that a client without a key gets one, and that its requests then go to the same node through any proxy.
func TestSticky(t *testing.T) {
	t.Parallel()
	nodes := []*rawNode{startNode(t, resp(namedResponse("n1"))), startNode(t, resp(namedResponse("n2")))}
	view := ringWithRules(t, api.NoKeySticky, []string{"header:X-Shard-Key"}, up("n1", nodes[0].address()), up("n2", nodes[1].address()))
	first, _ := start(t, view)
	second, _ := start(t, view)
	seen := map[string]bool{}
	for range 8 {
		response, name := ask(t, first, "GET / HTTP/1.1\r\nHost: h\r\nCookie: a=b\r\n\r\n")
		key := newKey(t, response)
		if key == "" || seen[key] {
			t.Fatalf("the key is %q, of %v", key, seen)
		}
		seen[key] = true
		node := nodes[view.Slot([]byte(key))%2]
		if got := node.next(t); !strings.Contains(got.raw, routeHeaders(view, key)) {
			t.Errorf("the node got %q", got.raw)
		}
		for _, proxy := range []*Proxy{first, second} {
			response, again := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nCookie: a=b; "+api.KeyCookie+"="+key+"\r\n\r\n")
			if again != name || len(response.Header.Values("Set-Cookie")) != 0 || response.Header.Get("Cache-Control") != "" {
				t.Errorf("%s and then %s, %v", name, again, response.Header)
			}
			if got := node.next(t); !strings.Contains(got.raw, routeHeaders(view, key)) || !strings.Contains(got.raw, "Cookie: a=b; "+api.KeyCookie+"="+key+"\r\n") {
				t.Errorf("the node got %q", got.raw)
			}
		}
	}
	// A client that has a key gets no other one, and a refused request gets none.
	response, _ := ask(t, first, "GET / HTTP/1.1\r\nHost: h\r\nX-Shard-Key: a\r\nCookie: "+api.KeyCookie+"=x\r\n\r\n")
	if response.StatusCode != 200 || newKey(t, response) != "" {
		t.Errorf("got %v", response)
	}
}

// TestStickyPerRequest checks that each request without a key gets another one, also on one connection, and that the
// service's own cookies and caching headers are forwarded.
func TestStickyPerRequest(t *testing.T) {
	t.Parallel()
	const own = "HTTP/1.1 200 OK\r\nSet-Cookie: a=b\r\nCache-Control: max-age=9\r\nContent-Length: 2\r\n\r\nok"
	node := startNode(t, resp(own))
	view := ringWithRules(t, api.NoKeySticky, []string{"header:X-Shard-Key"}, up("n1", node.address()))
	proxy, _ := start(t, view)
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, strings.Repeat("GET / HTTP/1.1\r\nHost: h\r\n\r\n", 2)+"GET / HTTP/1.1\r\nHost: h\r\nX-Shard-Key: k\r\n\r\n")
	reader := bufio.NewReader(conn)
	var seen []string
	for range 3 {
		response, _ := readResponse(t, reader)
		seen = append(seen, strings.Join(response.Header.Values("Set-Cookie"), " | ")+" | "+strings.Join(response.Header.Values("Cache-Control"), ", "))
	}
	if seen[0] == seen[1] || !strings.HasPrefix(seen[0], "a=b | "+api.KeyCookie+"=") || !strings.HasSuffix(seen[1], ` | max-age=9, no-cache="set-cookie"`) || seen[2] != "a=b | max-age=9" {
		t.Errorf("got %q", seen)
	}
}

// TestStickyMisdirected checks that a new key does not change when the request is sent again after a 421, and that the
// response gives no key if the node is down.
func TestStickyMisdirected(t *testing.T) {
	t.Parallel()
	second := startNode(t, resp(namedResponse("n2")))
	first := startNode(t, resp(notOwner(9, "n2")))
	proxy, fake := start(t, ringWithRules(t, api.NoKeySticky, jsonRules, up("n1", first.address())))
	moved := ringWithRules(t, api.NoKeySticky, jsonRules, up("n1", first.address()), up("n2", second.address()))
	moved.Table.Version.Number = 2
	for slot := range moved.Table.Owners {
		moved.Table.Owners[slot] = 0
	}
	fake.publish(moved)
	wait.For(t, "the new ring", func() bool { return len(proxy.first.routes.Ring().Up) == 2 })
	response, body := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	key := newKey(t, response)
	if body != "n2" || key == "" {
		t.Fatalf("got %q with key %q", body, key)
	}
	for _, node := range []*rawNode{first, second} {
		if got := node.next(t); !strings.Contains(got.raw, "Stead-Key: "+api.EncodeKey([]byte(key))+"\r\n") {
			t.Errorf("for key %s a node received %q", key, got.raw)
		}
	}
	down, _ := start(t, ringWithRules(t, api.NoKeySticky, jsonRules, ring.Node{ID: "n1", Address: "127.0.0.1:1", Status: ring.StatusDown}))
	response, _ = ask(t, down, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
	if response.StatusCode != 503 || newKey(t, response) != "" {
		t.Errorf("got %v", response)
	}
}

// TestStickyOverTLS checks that the cookie is Secure if the client uses TLS.
func TestStickyOverTLS(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	issue := authority.New(t).Security
	view := ringWithRules(t, api.NoKeySticky, jsonRules, up("n1", node.address()))
	proxy, _ := start(t, view, func(c *Config) { c.SecurityClients = issue(transport.RoleProxy, "p1") })
	client := issue(transport.RoleOperator, "ann")
	conn, err := client.Dial(t.Context(), proxy.Addr(), transport.Identity{Role: transport.RoleProxy, Name: "p1"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, _ := readResponse(t, bufio.NewReader(conn))
	if cookie := response.Header.Get("Set-Cookie"); !strings.HasSuffix(cookie, "; HttpOnly; SameSite=Lax; Secure") {
		t.Errorf("got %v", response.Header)
	}
}
