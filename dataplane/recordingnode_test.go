package dataplane

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/upstream"
)

// recordingNode is a node that records all bytes it receives. It has both ends of each connection, so that it knows
// when the proxy has closed one and no more data can arrive.
type recordingNode struct {
	listener net.Listener
	serving  sync.WaitGroup

	dialing sync.Mutex // held until a connection is accepted, so that both ends belong together

	mu       sync.Mutex
	conns    []*recordedConn
	requests []parsedRequest // complete ones, in order
	script   func(w io.Writer, n int, request *http.Request) (keepAlive bool)
}

// recordedConn is a connection to a recordingNode.
type recordedConn struct {
	net.Conn
	proxyEnd net.Conn
	data     bytes.Buffer
	done     chan struct{} // closed when everything has been read
}

func startRecordingNode(t testing.TB, script func(w io.Writer, n int, request *http.Request) bool) *recordingNode {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &recordingNode{listener: listener, script: script}
	t.Cleanup(func() {
		_ = listener.Close()
		w.mu.Lock()
		for _, conn := range w.conns {
			_ = conn.Close()
		}
		w.mu.Unlock()
		w.serving.Wait()
	})
	return w
}

// connectTo makes a proxy send all its requests to the node. The proxy must not have served a request.
func (w *recordingNode) connectTo(proxy *Proxy) {
	proxy.first.transports.H1.Close()
	proxy.first.transports.H1 = h1.New(h1.Config{
		Dial: w.dial, IdleMax: proxy.settings.initial.UpstreamIdleMax, IdleTimeout: proxy.settings.initial.UpstreamIdle,
	})
	proxy.server.Clients() // locks the mutex that each connection locks first, so that they see the new transport
}

// dial creates a connection and records both ends.
func (w *recordingNode) dial(ctx context.Context, _ upstream.Target) (net.Conn, error) {
	w.dialing.Lock()
	defer w.dialing.Unlock()
	var dialer net.Dialer
	proxyEnd, err := dialer.DialContext(ctx, "tcp", w.listener.Addr().String())
	if err != nil {
		return nil, err
	}
	accepted, err := w.listener.Accept()
	if err != nil {
		_ = proxyEnd.Close()
		return nil, err
	}
	conn := &recordedConn{Conn: accepted, proxyEnd: proxyEnd, done: make(chan struct{})}
	w.mu.Lock()
	w.conns = append(w.conns, conn)
	w.mu.Unlock()
	w.serving.Go(func() { w.serve(conn) })
	return proxyEnd, nil
}

func (w *recordingNode) serve(conn *recordedConn) {
	defer close(conn.done)
	defer func() { _ = conn.Close() }()
	reader := bufio.NewReaderSize(io.TeeReader(conn, writerFunc(func(p []byte) (int, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return conn.data.Write(p)
	})), parseMax)
	for {
		request, err := http.ReadRequest(reader)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return
		}
		if err != nil {
			_, _ = io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
			return
		}
		read, err := parseBody(request)
		if err != nil {
			_, _ = io.Copy(io.Discard, reader)
			return
		}
		w.mu.Lock()
		w.requests = append(w.requests, read)
		n := len(w.requests)
		w.mu.Unlock()
		if !w.script(conn, n, request) {
			return
		}
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// settle is called when the client's connection has ended. It waits for data in flight, and returns what was received
// on each connection since the last call, and the complete requests. A connection that the proxy keeps open has no data
// in flight, because the proxy has received the response.
func (w *recordingNode) settle() (data [][]byte, requests []parsedRequest) {
	w.mu.Lock()
	conns := slices.Clone(w.conns)
	w.mu.Unlock()
	for _, conn := range conns {
		if isClosed(conn.proxyEnd) {
			<-conn.done
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range conns {
		if conn.data.Len() > 0 {
			data = append(data, bytes.Clone(conn.data.Bytes()))
			conn.data.Reset()
		}
	}
	w.conns = slices.DeleteFunc(w.conns, func(conn *recordedConn) bool { return isClosed(conn.proxyEnd) })
	requests, w.requests = w.requests, nil
	return data, requests
}

// isClosed reports whether this end of a connection was closed.
func isClosed(conn net.Conn) bool {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	return err != nil || raw.Control(func(uintptr) {}) != nil
}

// headerNumber is a header with the number of the request in its response.
const headerNumber = "X-Number"

// varyingResponse writes responses whose bodies are framed in all possible ways, in turn.
func varyingResponse(w io.Writer, n int, request *http.Request) bool {
	body := fmt.Sprintf("this is %d", n)
	if request.Method == http.MethodHead {
		body = ""
	}
	number := fmt.Sprintf("%s: %d\r\n", headerNumber, n)
	length := fmt.Sprintf("Content-Length: %d\r\n", len(body))
	keepAlive := true
	var response string
	switch n % 6 {
	case 0:
		response = "HTTP/1.1 200 OK\r\n" + number + length + "\r\n" + body
	case 1:
		response = "HTTP/1.1 200 OK\r\n" + number + "Transfer-Encoding: chunked\r\n\r\n"
		if body != "" {
			response += fmt.Sprintf("%x\r\n%s\r\n0\r\nX-Sum: 1\r\n\r\n", len(body), body)
		}
	case 2:
		response = "HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 200 OK\r\n" + number + length + "\r\n" + body
	case 3:
		response = "HTTP/1.1 204 No Content\r\n" + number + "\r\n"
	case 4:
		response = "HTTP/1.1 304 Not Modified\r\n" + number + "Content-Length: 999\r\n\r\n"
	default:
		response, keepAlive = "HTTP/1.0 200 OK\r\n"+number+"\r\n"+body, false
	}
	_, err := io.WriteString(w, response)
	return err == nil && keepAlive
}

// describe lists requests for error messages.
func describe(requests []parsedRequest) string {
	var all strings.Builder
	for i := range requests {
		fmt.Fprintf(&all, "%s %q for %q with %q, %v\n", requests[i].method, requests[i].target, requests[i].host, requests[i].body, requests[i].fields)
	}
	return all.String()
}
