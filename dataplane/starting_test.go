package dataplane

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestStarting: a request whose key's program starts is sent again beyond its deadline, but only for as long as the node says.
func TestStarting(t *testing.T) {
	t.Parallel()
	const deadline, pause = 2 * time.Second, 250 * time.Millisecond
	const post = "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s"
	// open returns a proxy whose node says a number of times that the program starts, and then responds with the request's body.
	open := func(t *testing.T, times int64, within time.Duration) *Proxy {
		var requests atomic.Int64
		node := startNode(t, func(conn net.Conn, _ int, request received) bool {
			response := namedResponse(request.body)
			if requests.Add(1) <= times {
				time.Sleep(pause)
				response = strings.Replace(notOwner(5, "n1"), "Stead-Owner: n1", fmt.Sprint("Stead-Starting: ", within.Milliseconds()), 1)
			}
			_, err := io.WriteString(conn, response)
			return err == nil
		})
		proxy, _ := start(t, ringOf(t, 1, 5, up("n1", node.address())), func(c *Config) { c.Deadline = deadline })
		return proxy
	}
	t.Run("beyond the deadline", func(t *testing.T) {
		t.Parallel()
		served(t, open(t, 10, time.Minute), fmt.Sprintf(post, 5, "hello"), "hello")
	})
	t.Run("not beyond the node's limit", func(t *testing.T) {
		t.Parallel()
		// An attempt may stall in the node until the deadline, so the code varies.
		if response, body := ask(t, open(t, 24, deadline/2), getA); response.StatusCode < 500 {
			t.Errorf("got %s %q", response.Status, body)
		}
	})
	t.Run("not with a body that is no longer buffered", func(t *testing.T) {
		t.Parallel()
		refused(t, open(t, 1, time.Minute), fmt.Sprintf(post, 2<<20, strings.Repeat("x", 2<<20)), 503, "slot_moving")
	})
}
