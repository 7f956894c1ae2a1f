package node

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/testring"
	"github.com/stead-io/stead/tests/wait"
)

// middleware wraps the ResponseWriter that the guard gets.
type middleware func(http.ResponseWriter) http.ResponseWriter

func noMiddleware(w http.ResponseWriter) http.ResponseWriter { return w }

// askGuarded sends a request to a server whose handler runs behind the guard, and returns the response and its body.
func askGuarded(t *testing.T, http2 bool, wrap middleware, handler http.HandlerFunc) (*http.Response, string) {
	t.Helper()
	node := openNode(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))))
	defer closeNode(t, node)
	<-node.rings.Arrived
	guarded := node.Guard(handler)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		guarded.ServeHTTP(wrap(w), r)
	}))
	defer server.Close()
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	server.Config.Protocols = &protocols
	server.Start()
	transport := &http.Transport{Protocols: &protocols}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(api.HeaderKey, "acme")
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.ProtoMajor == 2 != http2 {
		t.Errorf("%s: %v", response.Proto, err)
	}
	return response, string(body)
}

type (
	plainWriter  struct{ http.ResponseWriter } // only the methods of http.ResponseWriter
	hijackable   struct{ http.ResponseWriter }
	unwrappable  struct{ http.ResponseWriter }
	readFromable struct {
		http.ResponseWriter
		read *int64
	}
)

func (w hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

func (w unwrappable) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w readFromable) ReadFrom(source io.Reader) (int64, error) {
	n, err := io.Copy(w.ResponseWriter, source)
	*w.read += n
	return n, err
}

// TestGuardKeepsInterfaces checks that a handler can flush and hijack exactly if it could without the guard.
func TestGuardKeepsInterfaces(t *testing.T) {
	f := func(name string, http2 bool, wrap middleware, want string) {
		t.Helper()
		response, got := askGuarded(t, http2, wrap, func(w http.ResponseWriter, _ *http.Request) {
			flusher, canFlush := w.(http.Flusher)
			_, canHijack := w.(http.Hijacker)
			_, isReaderFrom := w.(io.ReaderFrom)
			_, isStringWriter := w.(io.StringWriter)
			_, isCloseNotifier := w.(interface{ CloseNotify() <-chan bool })
			if canFlush {
				flusher.Flush()
			}
			if err := http.NewResponseController(w).Flush(); canFlush != (err == nil) {
				t.Errorf("%s: http.ResponseController cannot flush: %v", name, err)
			}
			fmt.Fprint(w, canFlush, canHijack, isReaderFrom && isStringWriter && isCloseNotifier)
		})
		if got != want || response.Header.Get(api.HeaderEpoch) != "5" {
			t.Errorf("%s: got %s with epoch %q, want %s", name, got, response.Header.Get(api.HeaderEpoch), want)
		}
	}
	f("HTTP/1.1", false, noMiddleware, "true true true")
	f("HTTP/2", true, noMiddleware, "true false true")
	f("plain", false, func(w http.ResponseWriter) http.ResponseWriter { return plainWriter{w} }, "false false true")
	f("with Hijack", false, func(w http.ResponseWriter) http.ResponseWriter { return hijackable{w} }, "false true true")
	f("with Unwrap", false, func(w http.ResponseWriter) http.ResponseWriter { return unwrappable{w} }, "true true true")
}

// TestGuardHijack checks that a handler gets the connection itself, by a type assertion and by http.ResponseController.
func TestGuardHijack(t *testing.T) {
	f := func(hijack func(http.ResponseWriter) (net.Conn, *bufio.ReadWriter, error)) {
		t.Helper()
		_, got := askGuarded(t, false, noMiddleware, func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := hijack(w)
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nraw")
			_ = conn.Close()
		})
		if got != "raw" {
			t.Errorf("got %q", got)
		}
	}
	f(func(w http.ResponseWriter) (net.Conn, *bufio.ReadWriter, error) { return w.(http.Hijacker).Hijack() })
	f(func(w http.ResponseWriter) (net.Conn, *bufio.ReadWriter, error) {
		return http.NewResponseController(w).Hijack()
	})
}

// TestGuardServesFiles checks that the server's ReadFrom gets the file, and that an empty source sends no header yet.
func TestGuardServesFiles(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789abcdef"), 1<<12)
	path := filepath.Join(t.TempDir(), "file.txt")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	var read int64
	wrap := func(w http.ResponseWriter) http.ResponseWriter { return readFromable{w, &read} }
	_, got := askGuarded(t, false, wrap, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, path) })
	if got != string(content) || read != int64(len(content)) {
		t.Errorf("%d bytes arrived, %d through ReadFrom", len(got), read)
	}
	_, got = askGuarded(t, false, wrap, func(w http.ResponseWriter, _ *http.Request) {
		if n, err := io.Copy(w, io.LimitReader(bytes.NewReader(content), 1<<15)); n != 1<<15 || err != nil {
			t.Errorf("copied %d bytes, %v", n, err)
		}
	})
	if got != string(content[:1<<15]) {
		t.Errorf("%d bytes arrived without WriteHeader", len(got))
	}
	response, _ := askGuarded(t, false, noMiddleware, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.Copy(w, struct{ io.Reader }{http.NoBody})
		w.WriteHeader(http.StatusMisdirectedRequest)
	})
	if response.StatusCode != http.StatusMisdirectedRequest || response.Header.Get(api.HeaderEpoch) != "" {
		t.Errorf("after an empty source: %d with epoch %q", response.StatusCode, response.Header.Get(api.HeaderEpoch))
	}
}

// TestGuardCloseNotify checks that a handler is notified when its client disconnects.
func TestGuardCloseNotify(t *testing.T) {
	node := openNode(t, testConfig(newFakeControl(testring.View(t, 7, 5, "n0"))))
	defer closeNode(t, node)
	<-node.rings.Arrived
	notified := make(chan bool, 1)
	server := httptest.NewServer(node.Guard(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case gone := <-w.(interface{ CloseNotify() <-chan bool }).CloseNotify():
			notified <- gone
		case <-time.After(wait.Limit):
			notified <- false
		}
	})))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: h\r\nStead-Key: acme\r\n\r\n")
	_ = conn.Close()
	if !<-notified {
		t.Error("the handler was not notified")
	}
}
