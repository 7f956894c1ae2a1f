package dataplane

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var expiresLine = regexp.MustCompile(api.HeaderExpires + `: (\d+)\r\n`)

// TestRequestExpires checks that requests carry their deadline by the node's clock once a response has shown it, and that
// a request is sent again if the node refuses it as expired too early.
func TestRequestExpires(t *testing.T) {
	t.Parallel()
	const clock = 1 << 50
	var responses atomic.Int32
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		switch responses.Add(1) {
		case 1:
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nStead-Clock: %d\r\nContent-Length: 2\r\n\r\nok", clock)
		case 3:
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 421 Misdirected Request\r\nStead-Epoch: 5\r\nStead-Clock: %d\r\nContent-Length: 0\r\n\r\n", 2*clock)
		default:
			_, _ = fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		}
		return true
	})
	proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())))
	expires := func() int {
		t.Helper()
		match := expiresLine.FindStringSubmatch(node.next(t).raw)
		if match == nil {
			return 0
		}
		expires, _ := strconv.Atoi(match[1])
		return expires
	}
	check := func(what string, got, now int) {
		t.Helper()
		deadline := int(proxy.settings.current().Deadline.Milliseconds())
		if got < now || got > now+deadline+int((10*time.Second).Milliseconds()) {
			t.Errorf("%s expires %d ms after the node's clock, want %d", what, got-now, deadline)
		}
	}
	served(t, proxy, getA, "ok")
	if got := expires(); got != 0 {
		t.Errorf("the first request expires at %d, though the clock is unknown", got)
	}
	served(t, proxy, getA, "ok")
	check("the second request", expires(), clock)
	served(t, proxy, getA, "ok")
	check("the refused request", expires(), clock)
	check("the repeated request", expires(), 2*clock)
}

// TestFirstWrite checks that a node can refuse a proxy's first write, which has no deadline by the node's clock, and that the
// proxy sends it again with one.
func TestFirstWrite(t *testing.T) {
	t.Parallel()
	node := startNode(t, func(conn net.Conn, _ int, r received) bool {
		if expiresLine.MatchString(r.raw) {
			_, _ = fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
		} else {
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 421 Misdirected Request\r\nStead-Epoch: 5\r\nStead-Clock: %d\r\nContent-Length: 0\r\n\r\n", 1<<50)
		}
		return true
	})
	proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())))
	served(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx", "ok")
	if first, second := node.next(t).raw, node.next(t).raw; expiresLine.MatchString(first) || !expiresLine.MatchString(second) {
		t.Errorf("the node received %q and %q", first, second)
	}
}
