package dataplane

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// rawNode is a node that records the bytes of each request, and whose script writes the bytes of the response.
type rawNode struct {
	listener net.Listener
	requests chan received
	stopping chan struct{} // closed by stop
	stopOnce sync.Once
	serving  sync.WaitGroup

	mu    sync.Mutex
	conns map[net.Conn]int // requests on each connection
}

// script responds to the nth request of a connection, counted from 0. If it returns false, the node closes the connection.
type script func(conn net.Conn, n int, request received) bool

// resp returns a script that responds to all requests with the same bytes.
func resp(data string) script {
	return func(conn net.Conn, _ int, _ received) bool {
		_, err := io.WriteString(conn, data)
		return err == nil
	}
}

const okResponse = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

// closingEnd is the end of okResponse if it is the last response on its connection.
const closingEnd = "Connection: close\r\n\r\nok"

func startNode(t testing.TB, script script) *rawNode {
	return startConnNode(t, func(n *rawNode, conn net.Conn) { n.serve(conn, script) })
}

// startConnNode starts a node that calls a function for each connection, and closes the connection afterwards.
func startConnNode(t testing.TB, serve func(n *rawNode, conn net.Conn)) *rawNode {
	t.Helper()
	return startConnNodeAt(t, "127.0.0.1:0", serve)
}

func startConnNodeAt(t testing.TB, address string, serve func(n *rawNode, conn net.Conn)) *rawNode {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	n := &rawNode{listener: listener, requests: make(chan received, 2048), stopping: make(chan struct{}), conns: make(map[net.Conn]int)}
	n.serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			n.track(conn, true)
			n.serving.Go(func() {
				defer n.track(conn, false)
				defer func() { _ = conn.Close() }()
				serve(n, conn)
			})
		}
	})
	t.Cleanup(n.stop)
	return n
}

func (n *rawNode) address() string { return n.listener.Addr().String() }

func (n *rawNode) stop() {
	n.stopOnce.Do(func() { close(n.stopping) })
	_ = n.listener.Close()
	n.mu.Lock()
	for conn := range n.conns {
		_ = conn.Close()
	}
	n.mu.Unlock()
	n.serving.Wait()
}

func (n *rawNode) track(conn net.Conn, open bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if open {
		n.conns[conn] = 0
	} else {
		delete(n.conns, conn)
	}
}

func (n *rawNode) connections() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.conns)
}

func (n *rawNode) serve(conn net.Conn, script script) {
	var raw bytes.Buffer
	reader := bufio.NewReader(io.TeeReader(conn, &raw))
	for i := 0; ; i++ {
		request, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, err := io.ReadAll(request.Body)
		got := received{raw: raw.String(), body: string(body), err: err}
		raw.Reset()
		if !n.record(got) || err != nil || !script(conn, i, got) {
			return
		}
	}
}

// record keeps a request for next. If there are too many, it waits. It returns false if the node stops.
func (n *rawNode) record(request received) bool {
	select {
	case n.requests <- request:
		return true
	case <-n.stopping:
		return false
	}
}

// forgetRequests makes the node keep no requests, so that it can serve any number of them.
func (n *rawNode) forgetRequests() {
	n.serving.Go(func() {
		for {
			select {
			case <-n.requests:
			case <-n.stopping:
				return
			}
		}
	})
}

// next waits for the next request.
func (n *rawNode) next(t *testing.T) received {
	t.Helper()
	select {
	case request := <-n.requests:
		return request
	case <-time.After(wait.Limit):
		t.Fatal("the node received no request")
		return received{}
	}
}

// none checks that the node has received no further request.
func (n *rawNode) none(t *testing.T) {
	t.Helper()
	select {
	case request := <-n.requests:
		t.Errorf("the node received %q", request.raw)
	default:
	}
}
