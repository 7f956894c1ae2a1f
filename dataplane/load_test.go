package dataplane

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/tests/wait"
)

// load is a number of clients that send requests all the time. Every second connection has one request; the others are
// used until the proxy closes them. A request that fails is an error of the test, and not sent again.
type load struct {
	t       *testing.T
	stop    context.CancelFunc
	clients sync.WaitGroup
	served  atomic.Int64
}

func startLoad(t *testing.T, address string, count int) *load {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	l := &load{t: t, stop: stop}
	for i := range count {
		l.clients.Go(func() {
			for turn := i; ctx.Err() == nil; turn++ {
				l.connect(ctx, address, turn%2 == 0)
			}
		})
	}
	return l
}

// connect opens a connection and sends one request, or requests until the proxy closes it.
func (l *load) connect(ctx context.Context, address string, once bool) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		l.t.Errorf("cannot connect: %v", err)
		l.stop()
		return
	}
	defer func() { _ = conn.Close() }()
	reader := bufio.NewReader(conn)
	for {
		_, _ = io.WriteString(conn, getA)
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			l.t.Errorf("a request got no response: %v", err)
			l.stop()
			return
		}
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			l.t.Errorf("got %s %s, %v", response.Status, body, err)
		}
		l.served.Add(1)
		if once || response.Close || ctx.Err() != nil {
			return
		}
	}
}

// await waits until a number of requests have been served.
func (l *load) await(served int64) {
	l.t.Helper()
	wait.For(l.t, "enough requests to be served", func() bool { return l.served.Load() >= served || l.t.Failed() })
}

// end stops the clients.
func (l *load) end() {
	l.stop()
	l.clients.Wait()
}
