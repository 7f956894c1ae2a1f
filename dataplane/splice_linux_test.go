//go:build linux && (amd64 || arm64)

package dataplane

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// randomBytes returns the same random bytes for each call.
func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	return data
}

func lengthHead(size int) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", size)
}

// TestSplice checks that long bodies are spliced from socket to socket, and short or chunked ones copied. In both cases
// they must be unchanged, and both connections reusable.
func TestSplice(t *testing.T) {
	t.Parallel()
	data := randomBytes(3 << 20)
	node := startNode(t, func(conn net.Conn, n int, request received) bool {
		var size int
		_, _ = fmt.Sscanf(request.raw, "GET /kv/%d", &size)
		head, body := lengthHead(size), data[:size]
		if strings.Contains(request.raw, "?chunks") {
			head, body = fmt.Sprintf("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n", size), append(body[:size:size], "\r\n0\r\n\r\n"...)
		}
		if n%2 == 0 { // the body comes with the head, or after it
			_, err := conn.Write(append([]byte(head), body...))
			return err == nil
		}
		_, _ = io.WriteString(conn, head)
		_, err := conn.Write(body)
		return err == nil
	})
	path, edit := logToFile(t, accesslog.JSON)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), edit)
	conn := dial(t, proxy)
	responses := bufio.NewReader(conn)
	f := func(size int, query string, wantSpliced bool) {
		t.Helper()
		before := proxy.dispatcher.Pipes().Bytes.Load()
		_, _ = fmt.Fprintf(conn, "GET /kv/%d%s HTTP/1.1\r\nHost: h\r\n\r\n", size, query)
		if _, body := readResponse(t, responses); body != string(data[:size]) {
			t.Fatalf("%d bytes: the body differs, and has %d", size, len(body))
		}
		if spliced := proxy.dispatcher.Pipes().Bytes.Load() - before; (spliced > 0) != wantSpliced || spliced > uint64(size) {
			t.Errorf("%d bytes%s: %d were spliced", size, query, spliced)
		}
	}
	for range 2 {
		f(forward.SpliceMin-1, "", false)
		f(forward.SpliceMin, "", true)
		f(3<<20, "", true)
		f(3<<20, "?chunks", false)
		f(1, "", false)
	}
	if got := node.connections(); got != 1 {
		t.Errorf("%d connections to the node", got)
	}
	const requests = 10
	want := fmt.Sprintf(`"octets_out":%d,`, len(lengthHead(3<<20))+(3<<20))
	if logged := strings.Join(waitForLines(t, path, requests), "\n"); strings.Count(logged, want) != 2 {
		t.Errorf("%s is not in the log:\n%s", want, logged)
	}
}

// TestSpliceTruncated checks that a long body does not look complete to the client if the node ends it early, or stops
// sending.
func TestSpliceTruncated(t *testing.T) {
	t.Parallel()
	data := randomBytes(1 << 20)
	f := func(name string, timeout time.Duration, then func(net.Conn)) {
		t.Run(name, func(t *testing.T) {
			node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
				_, _ = io.WriteString(conn, lengthHead(2<<20))
				_, _ = conn.Write(data)
				then(conn)
				return false
			})
			proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.StreamTimeout = timeout })
			conn := dial(t, proxy)
			_, _ = io.WriteString(conn, getA)
			got, _ := io.ReadAll(conn)
			want := append([]byte(lengthHead(2<<20)), data...)
			if !bytes.HasPrefix(want, got) || timeout == wait.Limit && len(got) < len(want) {
				t.Errorf("the client received %d bytes, want %d", len(got), len(want))
			}
			if proxy.dispatcher.Pipes().Bytes.Load() == 0 {
				t.Error("no bytes were spliced")
			}
		})
	}
	f("ends", wait.Limit, func(net.Conn) {})
	f("stops", 200*time.Millisecond, func(conn net.Conn) { _, _ = conn.Read(make([]byte, 1)) })
}

// TestSpliceClientGone checks that a long response is cancelled at the node if the client disconnects or does not read.
func TestSpliceClientGone(t *testing.T) {
	t.Parallel()
	f := func(name string, timeout time.Duration, then func(net.Conn)) {
		t.Run(name, func(t *testing.T) {
			ended := make(chan struct{})
			node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
				_, _ = io.WriteString(conn, lengthHead(1<<30))
				_, _ = io.CopyN(conn, zeros{}, 1<<30)
				close(ended)
				return false
			})
			proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.StreamTimeout = timeout })
			conn := dial(t, proxy)
			_, _ = io.WriteString(conn, getA)
			wait.For(t, "a part of the response", func() bool { return proxy.dispatcher.Pipes().Bytes.Load() > 0 })
			then(conn)
			select {
			case <-ended:
			case <-time.After(wait.Limit):
				t.Error("the node still sends the response")
			}
		})
	}
	f("disconnects", never, func(conn net.Conn) { _ = conn.Close() })
	f("does not read", expiring, func(net.Conn) {})
}

// TestSpliceExtraData checks that data after a long response does not become the next response.
func TestSpliceExtraData(t *testing.T) {
	t.Parallel()
	data := randomBytes(1 << 20)
	node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		_, err := conn.Write(append(append([]byte(lengthHead(len(data))), data...), okResponse...))
		return err == nil
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	for range 3 {
		conn := dial(t, proxy)
		_, _ = io.WriteString(conn, getA)
		want := append([]byte(lengthHead(len(data))), data...)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("the response differs: %v", err)
		}
	}
}
