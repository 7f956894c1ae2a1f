package dataplane

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc"
)

// proxyPair has two proxies for the same node, which uses the SDK: one sends requests over stead-mux, the other over
// HTTP/1.1.
type proxyPair struct {
	mux, http *Proxy
	address   string      // of the node
	seen      chan string // descriptions of the requests that the node's handler received, if it sends them
}

// startTransports starts two proxies and a node with a handler.
func startTransports(t *testing.T, handler http.HandlerFunc, edit ...func(*Config)) *proxyPair {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := nodesvc.NewServer(handler, discard)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
	view := ringOf(t, 1, 1, up("n1", listener.Addr().String()))
	both := &proxyPair{address: listener.Addr().String()}
	both.mux, _ = start(t, view, append(edit, auto)...)
	both.http, _ = start(t, view, edit...)
	awaitMux(t, both.mux)
	return both
}

// each runs a test with both proxies, and checks that the first uses stead-mux.
func (w *proxyPair) each(t *testing.T, test func(t *testing.T, proxy *Proxy)) {
	t.Run("mux", func(t *testing.T) {
		before := w.mux.first.transports.Mux.Stats.Requests.Load()
		test(t, w.mux)
		if w.mux.first.transports.Mux.Stats.Requests.Load() == before {
			t.Error("no request was sent over stead-mux")
		}
	})
	t.Run("http", func(t *testing.T) { test(t, w.http) })
}

// exchangeParts sends data in parts: each one after the head of a response to the previous one has arrived. It then
// sends a request that closes the connection, and returns everything that it received.
func exchangeParts(t *testing.T, proxy *Proxy, parts ...string) string {
	t.Helper()
	conn := dial(t, proxy)
	defer func() { _ = conn.Close() }()
	var got bytes.Buffer
	for _, part := range parts[:len(parts)-1] {
		_, _ = io.WriteString(conn, part)
		for b := make([]byte, 1); !bytes.HasSuffix(got.Bytes(), []byte("\r\n\r\n")); got.Write(b) {
			if _, err := io.ReadFull(conn, b); err != nil {
				t.Fatalf("%q, then %v", got.String(), err)
			}
		}
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.WriteString(conn, parts[len(parts)-1]+"GET /kv/last HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	})
	_, err := io.Copy(&got, conn)
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		t.Errorf("the connection stays open after %q", got.String())
	}
	_ = conn.Close()
	sending.Wait()
	return got.String()
}

// dates matches Date headers, which differ.
var dates = regexp.MustCompile(`Date: [^\r]*`)

// describeResponses returns the unchanged heads of all responses in data, and their decoded bodies.
func describeResponses(data, method string) string {
	var shown strings.Builder
	for len(data) > 0 {
		source := strings.NewReader(data)
		buffered := bufio.NewReader(source)
		response, err := http.ReadResponse(buffered, &http.Request{Method: method})
		if err != nil {
			fmt.Fprintf(&shown, "%v in %q", err, data)
			break
		}
		head, _, _ := strings.Cut(data, "\r\n\r\n")
		body, err := io.ReadAll(response.Body)
		fmt.Fprintf(&shown, "%s\n-> %d bytes %.80q %v %v\n", dates.ReplaceAllString(head, "Date: then"), len(body), body, err, response.Trailer)
		data = data[len(data)-source.Len()-buffered.Buffered():]
		if response.StatusCode >= 200 {
			method = http.MethodGet // of the last request
		}
	}
	return shown.String()
}

// describeRequest returns everything that a handler sees of a request.
func describeRequest(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	fields := make([]string, 0, len(r.Header))
	for name, values := range r.Header {
		fields = append(fields, fmt.Sprintf("%s: %.80q", name, values))
	}
	slices.Sort(fields)
	shown := fmt.Sprintf("%s %s %s for %s from %s, %v; length %d, %v, close %v, TLS %v, trailer %v\n%s\n", r.Method, r.RequestURI, r.Proto, r.Host, host, err,
		r.ContentLength, r.TransferEncoding, r.Close, r.TLS != nil, r.Trailer, strings.Join(fields, "\n"))
	body, err := io.ReadAll(r.Body)
	return shown + fmt.Sprintf("-> %d bytes %.80q %v %v\n", len(body), body, err, r.Trailer)
}

// compare sends a request through both proxies, and compares what the client and the node's handler receive.
func (w *proxyPair) compare(t *testing.T, name string, parts ...string) {
	t.Helper()
	for len(w.seen) > 0 {
		<-w.seen
	}
	method, _, _ := strings.Cut(parts[0], " ")
	before := w.mux.first.transports.Mux.Stats.Requests.Load()
	var client, node [2]string
	for i, proxy := range []*Proxy{w.http, w.mux} {
		client[i] = describeResponses(exchangeParts(t, proxy, parts...), method)
		for len(w.seen) > 0 {
			node[i] += <-w.seen
		}
	}
	exchangeParts(t, w.http, "") // replaces a connection that the node may have closed, on which an unsafe request would fail
	if connects := w.http.first.transports.H1.Stats.Connects.Load(); w.mux.first.transports.Mux.Stats.Requests.Load() == before || connects == 0 {
		t.Errorf("%s: it was not sent over both transports", name)
	}
	if client[0] != client[1] {
		t.Errorf("%s: over HTTP/1.1 the client received\n%s\nand over stead-mux\n%s", name, client[0], client[1])
	}
	if node[0] != node[1] {
		t.Errorf("%s: over HTTP/1.1 the handler received\n%s\nand over stead-mux\n%s", name, node[0], node[1])
	}
}

// TestSameRequests checks that a node's handler receives the same request over stead-mux as over HTTP/1.1.
func TestSameRequests(t *testing.T) {
	t.Parallel()
	seen := make(chan string, 1024)
	both := startTransports(t, func(w http.ResponseWriter, r *http.Request) {
		seen <- describeRequest(r)
		_, _ = io.WriteString(w, "ok")
	})
	both.seen = seen
	f := func(parts ...string) {
		t.Helper()
		line, _, _ := strings.Cut(parts[0], "\r\n")
		both.compare(t, line, parts...)
	}
	const fields = " HTTP/1.1\r\nHost: example.com:80\r\n"
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "PROPFIND", "x-any!"} {
		f(method + " /kv/a" + fields + "\r\n")
		f(method + " /kv/a" + fields + "Content-Length: 5\r\n\r\nhello")
	}
	f("OPTIONS *" + fields + "X-Shard-Key: k\r\n\r\n")
	f("GET /kv/a//b/../c%2Fd?x=%zz&y;z=\xff" + fields + "X-Shard-Key: k\r\n\r\n")
	f("GET /a" + fields + "x-shard-key: k\r\nX-A: 1\r\nx-a:2\r\nX-B: b\r\nX-A:  3 \t\r\nCookie: a=b\r\nCookie: c=d\r\nX-Odd:\t a \xff\"\r\nX-Empty:\r\n\r\n")
	f("GET http://example.com/kv/a?b=c HTTP/1.1\r\nHost: example.com\r\n\r\n")
	f("GET /kv/a" + fields + "Connection: close\r\n\r\n")
	f("GET /kv/a" + fields + "Connection: x-mine, TE, keep-alive\r\nX-Mine: 1\r\nKeep-Alive: 5\r\nTE: trailers, gzip\r\nProxy-Authorization: x\r\nTrailer: X\r\n\r\n")
	f("GET /kv/a" + fields + "Pragma: no-cache\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
	f("GET /kv/a HTTP/1.0\r\n\r\n")
	f("POST /kv/a HTTP/1.0\r\nHost: h\r\nConnection: keep-alive\r\nContent-Length: 2\r\n\r\nhi")
	f("GET /kv/a" + fields + "X-Long: " + strings.Repeat("l", 15<<10) + "\r\n\r\n")
	f("GET /kv/a" + fields + strings.Repeat("X-Many: m\r\n", 1000) + "\r\n")
	for _, size := range []int{0, 1, 64 << 10, 2 << 20} {
		body := strings.Repeat("b", size)
		f(fmt.Sprintf("PUT /kv/length%sContent-Length: %d\r\n\r\n%s", fields, size, body))
		chunk := ""
		if size > 0 {
			chunk = fmt.Sprintf("%x;ext\r\n%s\r\n", size, body)
		}
		f("PUT /kv/chunked" + fields + "Transfer-Encoding: chunked\r\n\r\n" + chunk + "0\r\n\r\n")
		f("PUT /kv/trailed" + fields + "Trailer: X-Sum, x-none\r\nTransfer-Encoding: chunked\r\n\r\n" + chunk + "0\r\nX-Sum: 1\r\nX-Sum: 2\r\nX-More: 3\r\n\r\n")
		if size > 0 {
			f(fmt.Sprintf("PUT /kv/expect%sExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", fields, size), body)
		}
	}
}

// TestSameResponses checks that a client receives the same response over stead-mux as over HTTP/1.1.
func TestSameResponses(t *testing.T) {
	t.Parallel()
	handlers := responseHandlers()
	both := startTransports(t, func(w http.ResponseWriter, r *http.Request) {
		if handle := handlers[r.URL.Query().Get("do")]; handle != nil {
			handle(w, r)
			return
		}
		_, _ = io.WriteString(w, "ok")
	})
	for _, do := range slices.Sorted(maps.Keys(handlers)) {
		for _, request := range []string{
			"POST /kv/a?do=" + do + " HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello",
			"POST /kv/a?do=" + do + " HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
			"POST /kv/a?do=" + do + " HTTP/1.0\r\nContent-Length: 5\r\n\r\nhello",
			"HEAD /kv/a?do=" + do + " HTTP/1.1\r\nHost: h\r\n\r\n",
		} {
			if strings.HasPrefix(do, "panic") && strings.HasPrefix(request, "HEAD") {
				continue // over HTTP/1.1 a safe request is sent again, with the same result
			}
			line, _, _ := strings.Cut(request, "\r\n")
			both.compare(t, line, request)
		}
	}
}

// responseHandlers returns handlers that respond in different both.
func responseHandlers() map[string]http.HandlerFunc {
	flush := func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() }
	write := func(w http.ResponseWriter, size int) { _, _ = w.Write(bytes.Repeat([]byte("y"), size)) }
	with := func(status int, body string, fields ...string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			for i := 0; i < len(fields); i += 2 {
				w.Header().Add(fields[i], fields[i+1])
			}
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	return map[string]http.HandlerFunc{
		"nothing":     func(http.ResponseWriter, *http.Request) {},
		"empty-write": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(nil) },
		"long":        func(w http.ResponseWriter, _ *http.Request) { write(w, 300_000) },
		"pieces": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, " ")
			for range 10 {
				_, _ = io.WriteString(w, "<html>"+strings.Repeat("p", 5000))
			}
		},
		"flushed": func(w http.ResponseWriter, _ *http.Request) {
			write(w, 10)
			flush(w)
			write(w, 10)
		},
		"flushed-first": func(w http.ResponseWriter, _ *http.Request) {
			flush(w)
			w.Header().Set("X-Late", "1")
			write(w, 10)
		},
		"html":      with(200, "<html>short"),
		"no-sniff":  with(200, "<html>short", "Content-Encoding", "x"),
		"no-type":   func(w http.ResponseWriter, _ *http.Request) { w.Header()["Content-Type"] = nil; write(w, 10) },
		"no-date":   func(w http.ResponseWriter, _ *http.Request) { w.Header()["Date"] = nil; write(w, 10) },
		"length":    with(200, "hello", "Content-Length", "5"),
		"length-64": with(200, strings.Repeat("x", 64<<10), "Content-Length", "65536"),
		"overrun": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "2")
			_, _ = io.WriteString(w, "ok")
			if _, err := io.WriteString(w, "more"); err != http.ErrContentLength {
				panic(fmt.Sprint("more is written: ", err))
			}
		},
		"short-and-flushed": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "9")
			_, _ = io.WriteString(w, "short")
			flush(w)
		},
		"plus-length": with(200, "hello", "Content-Length", "+5"),
		"two-lengths": func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["Content-Length"] = []string{"2", "2"}
			write(w, 2)
		},
		"204":      with(204, "body", "Content-Length", "4", "X-A", "b", "Content-Type", "text/x", "Etag", "e"),
		"205":      with(205, ""),
		"304":      with(304, "body", "Content-Length", "4", "X-A", "b", "Content-Type", "text/x", "Etag", "e"),
		"299":      with(299, "fine"),
		"404":      func(w http.ResponseWriter, r *http.Request) { http.NotFound(w, r) },
		"599":      with(599, "own"),
		"600":      with(600, "own"),
		"redirect": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/kv/b", http.StatusFound) },
		"103": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Link", "<a>")
			w.WriteHeader(103)
			w.WriteHeader(200)
		},
		"100":                func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(100); w.WriteHeader(200) },
		"twice":              func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(202); w.WriteHeader(500) },
		"equal":              with(200, "ok", "Set-Cookie", "a=1", "X-A", "1", "Set-Cookie", "b=2", "X-A", "2"),
		"injected":           with(200, "ok", "X-A", "b\r\nX-Evil: 1", "bad name", "x", "Stead-Epoch", "7"),
		"close":              with(200, "ok", "Connection", "close"),
		"hop":                with(200, "ok", "Connection", "x-mine, keep-alive", "X-Mine", "1", "X-Kept", "1", "Keep-Alive", "timeout=5", "Te", "x", "Proxy-Connection", "x", "Upgrade", "h2c"),
		"identity":           with(200, "ok", "Transfer-Encoding", "identity"),
		"chunked":            with(200, "ok", "Transfer-Encoding", "chunked"),
		"chunked-and-length": with(200, "ok", "Transfer-Encoding", "chunked", "Content-Length", "2"),
		"trailers": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Trailer", "X-Sum")
			write(w, 10)
			w.Header().Set("X-Sum", "1")
			w.Header().Set(http.TrailerPrefix+"X-Late", "2")
		},
		"head-30": with(200, "ok", "X-Long", strings.Repeat("l", 30<<10)),
		"head-40": with(200, "ok", "X-Long", strings.Repeat("l", 40<<10)),
		"reads-late": func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			write(w, 3)
			flush(w)
			_, _ = io.Copy(w, r.Body)
		},
		"panic-abort": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"panic-other": func(http.ResponseWriter, *http.Request) { panic("other") },
		"panic-written": func(w http.ResponseWriter, _ *http.Request) {
			write(w, 100)
			panic(http.ErrAbortHandler)
		},
		"panic-flushed": func(w http.ResponseWriter, _ *http.Request) {
			write(w, 100)
			flush(w)
			panic(http.ErrAbortHandler)
		},
		"deadline": func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(time.Hour))
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Hour))
			_, _ = io.Copy(w, r.Body)
		},
	}
}
