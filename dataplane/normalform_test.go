package dataplane

import (
	"strings"
	"testing"
)

// TestNormalForm checks that requests that most servers accept reach the node, in a form that all parsers read alike.
func TestNormalForm(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	f := func(name, data, line string) {
		t.Run(name, func(t *testing.T) {
			const next = "GET /kv/next HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"
			if got, _ := talkFor(t, proxy, data+next, closingEnd); strings.Count(got, "HTTP/1.1 200 OK\r\n") != 2 {
				t.Errorf("got %q", got)
			}
			for _, want := range []string{line, "GET /kv/next HTTP/1.1"} {
				if request := node.next(t); request.err != nil || !strings.HasPrefix(request.raw, want+"\r\n") || !strings.Contains(request.raw, "\r\nHost: h\r\n") {
					t.Errorf("the node received %q, want %q", request.raw, want)
				}
			}
			node.none(t)
		})
	}
	f("query without a path", "GET http://h?tenant=a HTTP/1.1\r\nHost: h\r\n\r\n", "GET /?tenant=a HTTP/1.1")
	f("fragment", "GET /kv/a#b HTTP/1.1\r\nHost: h\r\n\r\n", "GET /kv/a HTTP/1.1")
	f("fragment after a query", "GET /?tenant=a#tenant=b HTTP/1.1\r\nHost: h\r\n\r\n", "GET /?tenant=a HTTP/1.1")
	f("fragment of an absolute URL", "GET http://h/kv/a#/../b HTTP/1.1\r\nHost: h\r\n\r\n", "GET /kv/a HTTP/1.1")
	f("user name in an absolute URL", "GET http://ann:secret@h/kv/a HTTP/1.1\r\nHost: h\r\n\r\n", "GET /kv/a HTTP/1.1")
	f("trailer that describes the body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nContent-Type: text/css\r\n\r\n", "PUT /kv/a HTTP/1.1")
	f("HTTP/1.2", "GET /kv/a HTTP/1.2\r\nHost: h\r\n\r\n", "GET /kv/a HTTP/1.1")
	f("empty lines first", "\r\n\r\n\r\nGET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n", "GET /kv/a HTTP/1.1")
	f("empty lines after a body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi\r\n\r\n", "PUT /kv/a HTTP/1.1")
}

// TestNormalFormHTTP2 is TestNormalForm for the one case that HTTP/2 has.
func TestNormalFormHTTP2(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	c := newFramed(t, cert, proxy)
	c.begin(1, true, ":method", "GET", ":scheme", "https", ":authority", "h", ":path", "/?tenant=a#tenant=b")
	if got := c.response(1); got != "200" {
		t.Errorf("got %s", got)
	}
	if request := node.next(t); !strings.HasPrefix(request.raw, "GET /?tenant=a HTTP/1.1\r\n") {
		t.Errorf("the node received %q", request.raw)
	}
}
