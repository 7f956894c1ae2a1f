//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// strictLoad is a load by clients that repeat no request, and treat every broken connection as an error. Half of them
// keep their connections until a response closes them, the others make one per request. Half of the requests are
// writes, some of them long, or sent in two parts with a pause in between.
type strictLoad struct {
	t       *testing.T
	proxies []string // clients use the next one if a proxy refuses connections
	stop    context.CancelFunc
	all     sync.WaitGroup
	served  atomic.Int64
	refused atomic.Int64 // connections
}

const (
	strictClients = 16
	strictLong    = 96 << 10 // bytes of a long write
)

func startStrictLoad(t *testing.T, proxies ...string) *strictLoad {
	ctx, stop := context.WithCancel(t.Context())
	e := &strictLoad{t: t, proxies: proxies, stop: stop}
	t.Cleanup(func() { stop(); e.all.Wait() }) // if the test fails early
	for client := range strictClients {
		e.all.Go(func() {
			for turn := client; ctx.Err() == nil; turn++ {
				if err := e.useConnection(ctx, turn); err != nil {
					t.Errorf("client %d: %v", client, err)
					return
				}
			}
		})
	}
	return e
}

// dial connects to the first proxy that accepts a connection.
func (e *strictLoad) dial() (conn net.Conn, err error) {
	for _, proxy := range e.proxies {
		if conn, err = net.Dial("tcp", proxy); !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		e.refused.Add(1)
	}
	return nil, err
}

// useConnection opens a connection and sends requests over it.
func (e *strictLoad) useConnection(ctx context.Context, turn int) error {
	conn, err := e.dial()
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reader := bufio.NewReader(conn)
	for i := 0; ; i++ {
		_ = conn.SetDeadline(time.Now().Add(cluster.Timeout))
		if err := ask(conn, turn, i); err != nil {
			return fmt.Errorf("after %d responses on this connection: %w", i, err)
		}
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return fmt.Errorf("after %d responses on this connection: %w", i, err)
		}
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode/100 != 2 {
			return fmt.Errorf("%s %s: %w", response.Status, body, err)
		}
		e.served.Add(1)
		if response.Close || ctx.Err() != nil || turn%2 == 0 {
			return nil
		}
		pause(time.Millisecond)
	}
}

// ask sends the i-th request of a connection.
func ask(to io.Writer, turn, i int) error {
	put := fmt.Sprintf("PUT /kv/key-%d HTTP/1.1\r\nHost: h\r\n", turn)
	var err error
	switch {
	case i%32 == 0 && turn%8 < 2: // in parts
		if _, err = io.WriteString(to, put+"Transfer-Encoding: chunked\r\n\r\n5\r\nvalue\r\n"); err != nil {
			return err
		}
		pause(20 * time.Millisecond)
		_, err = io.WriteString(to, "5\r\nvalue\r\n0\r\n\r\n")
	case i%32 == 0 && turn%8 < 4: // long
		_, err = fmt.Fprintf(to, "%sContent-Length: %d\r\n\r\n%s", put, strictLong, strings.Repeat("x", strictLong))
	case i%2 == 0:
		_, err = io.WriteString(to, put+"Content-Length: 5\r\n\r\nvalue")
	default:
		_, err = fmt.Fprintf(to, "GET /kv/key-%d HTTP/1.1\r\nHost: h\r\n\r\n", turn)
	}
	return err
}

// awaitRequests waits for a number of further responses.
func (e *strictLoad) awaitRequests(count int64) {
	e.t.Helper()
	until := e.served.Load() + count
	wait.For(e.t, "more responses", func() bool { return e.served.Load() >= until || e.t.Failed() })
}

func (e *strictLoad) end() {
	e.stop()
	e.all.Wait()
	e.t.Logf("%d requests", e.served.Load())
}

// TestProxyStopsUnderLoad: a proxy that is told to stop completes the requests it has begun and refuses new
// connections, which the other proxy accepts. Both are restarted that way, one after the other, without an error.
func TestProxyStopsUnderLoad(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 2})
	c.AddProxy("--mux", "off")
	c.AwaitProxy(1)
	for i, proxy := range c.Proxies {
		load := startStrictLoad(t, c.ProxyAddrs[i], c.ProxyAddrs[1-i])
		load.awaitRequests(300)
		proxy.Stop()
		if code := proxy.Ended(); code != 0 {
			t.Errorf("it ended with %d: %s", code, proxy.Output())
		}
		load.awaitRequests(100)
		proxy.Start()
		c.AwaitProxy(i)
		load.awaitRequests(100)
		load.end()
		if load.refused.Load() == 0 {
			t.Error("no connection was refused")
		}
	}
}
