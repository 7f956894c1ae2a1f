package dataplane

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestEndingNode checks that requests that may be repeated do not fail if their node is killed when they have just arrived over
// a new connection, while its address still accepts others. They are sent to the node that takes over.
func TestEndingNode(t *testing.T) {
	t.Parallel()
	f := func(method, fields string, want int) {
		t.Run(method+" "+fields, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Int32
			ended := make(chan struct{}, 10)
			ending := startConnNode(t, func(n *rawNode, conn net.Conn) {
				_, _ = conn.Read(make([]byte, 1000))
				asked.Add(1)
				time.AfterFunc(20*time.Millisecond, func() {
					_ = n.listener.Close()
					ended <- struct{}{}
				})
			})
			other := startNode(t, resp(okResponse))
			proxy, fake := start(t, ringOf(t, 1, 1, up("n1", ending.address())))
			next := ringOf(t, 2, 2, up("n2", other.address()))
			go func() {
				<-ended
				time.AfterFunc(2*endingDelay, func() { fake.publish(next) })
			}()
			response, body := ask(t, proxy, method+" /kv/a HTTP/1.1\r\nHost: h\r\n"+fields+"\r\n")
			if response.StatusCode != want || asked.Load() != 1 {
				t.Errorf("got %v %q after %d requests", response.Status, body, asked.Load())
			}
		})
	}
	f("GET", "", 200)
	f("DELETE", api.HeaderIdempotencyKey+": 1\r\n", 200)
	f("DELETE", "", 502)
}
