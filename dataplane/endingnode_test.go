package dataplane

import (
	"bufio"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestEndingNode checks that requests that may be repeated do not fail if their node is killed when they have just arrived over
// a new connection, while its address still accepts others. They are sent to the node that takes over.
func TestEndingNode(t *testing.T) {
	t.Parallel()
	f := func(method, fields string, want int) {
		t.Run(method+" "+fields, func(t *testing.T) {
			t.Parallel()
			wait.For(t, "a node whose port closes within endingDelay", func() bool {
				response, body, asked, took := askEndingNode(t, method+" /kv/a HTTP/1.1\r\nHost: h\r\n"+fields+"\r\n")
				if took < forward.EndingDelay && (response.StatusCode != want || asked != 1) {
					t.Errorf("got %v %q after %d requests", response.Status, body, asked)
				}
				return took < forward.EndingDelay
			})
		})
	}
	f("GET", "", 200)
	f("DELETE", api.HeaderIdempotencyKey+": 1\r\n", 200)
	f("DELETE", "", 502)
}

// askEndingNode sends a request to a node that closes the connection, and shortly afterwards its port. Then another node takes over.
// It returns how many requests the first node got, and how long its port stayed open after the first one.
func askEndingNode(t *testing.T, request string) (response *http.Response, body string, asked int32, took time.Duration) {
	t.Helper()
	var requests atomic.Int32
	arrived := make(chan time.Time, 1)
	// No other test may get the port after it has closed.
	ending := startConnNodeAt(t, cluster.FreeAddress(t), func(_ *rawNode, conn net.Conn) {
		if read, _ := conn.Read(make([]byte, 1000)); read == 0 {
			return // the proxy only tries the port
		}
		if requests.Add(1) == 1 {
			arrived <- time.Now()
		}
	})
	other := startNode(t, resp(okResponse))
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", ending.address())))
	conn := dial(t, proxy)
	send(t, conn, request)
	select {
	case first := <-arrived:
		time.Sleep(20 * time.Millisecond)
		_ = ending.listener.Close()
		took = time.Since(first)
	case <-time.After(wait.Limit):
		t.Fatal("the node received no request")
	}
	time.Sleep(2 * forward.EndingDelay)
	fake.publish(ringOf(t, 2, 2, up("n2", other.address())))
	response, body = readResponse(t, bufio.NewReader(conn))
	return response, body, requests.Load(), took
}
