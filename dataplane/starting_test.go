package dataplane

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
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

// TestStartingEndsBeforeDeadline: an attempt just before the deadline would time out, and the client learn that it may have been applied.
func TestStartingEndsBeforeDeadline(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 5, up("n1", "127.0.0.1:1")), func(c *Config) { c.Deadline = time.Hour })
	response := &pageResponse{Response: closedResponse{}}
	if err := response.head.Parse([]byte("HTTP/1.1 421 Misdirected Request\r\nStead-Starting: 1000\r\nContent-Length: 0\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	x := newExchange(proxy.first.handler)
	x.client.started, x.delivery.deadline = time.Now().Add(-time.Hour), time.Now().Add(time.Minute)
	x.client.to = proxy.dispatcher.choose(nil, nil)
	state := x.newRetryState()
	if problem := state.retryStarting(response); problem == nil || problem.Code != api.CodeSlotMoving {
		t.Errorf("got %v", problem)
	}
}

type closedResponse struct{ upstream.Response }

func (closedResponse) Close() {}
