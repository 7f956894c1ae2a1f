package muxserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/http/muxframes"
	"github.com/stead-io/stead/tests/wait"
)

const request = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

// rawProxy is a proxy's end of a connection. It writes any bytes and reads frames.
type rawProxy struct {
	net.Conn
	reader *muxframes.Reader
}

// startServer starts a server with this handler.
func startServer(t testing.TB, handler http.HandlerFunc) (*Server, string) {
	t.Helper()
	server := NewServer(handler, slog.New(slog.DiscardHandler))
	web := httptest.NewServer(server)
	t.Cleanup(func() {
		server.Close()
		web.Close()
	})
	return server, web.Listener.Addr().String()
}

// connect opens and upgrades a connection, and reads the node's hello.
func connect(t testing.TB, address string) *rawProxy {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	_, _ = io.WriteString(conn, "GET /.stead/mux HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: stead-mux/1\r\nStead-Mux: 1\r\n\r\n")
	buffered := bufio.NewReader(conn)
	response, err := http.ReadResponse(buffered, nil)
	if err != nil || response.StatusCode != 101 {
		t.Fatalf("%v, %v", response, err)
	}
	before, _ := buffered.Peek(buffered.Buffered())
	p := &rawProxy{conn, muxframes.NewReader(conn, before)}
	if hello := p.next(t); hello.Type != muxframes.TypeHello || hello.Limits.Streams != StreamsMax || hello.Limits.Window != windowSize {
		t.Fatalf("%+v", hello)
	}
	return p
}

func hello() []byte {
	return muxframes.AppendHello(nil, muxframes.Limits{Streams: 1000, Window: muxframes.WindowMin})
}

func (p *rawProxy) send(data []byte) { _, _ = p.Write(data) }

func (p *rawProxy) next(t testing.TB) muxframes.Frame {
	t.Helper()
	f, err := p.reader.Next()
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// awaitClose reads until the node closes the connection.
func (p *rawProxy) awaitClose(t testing.TB) {
	t.Helper()
	for {
		if _, err := p.reader.Next(); err != nil {
			if err, timeout := err.(net.Error); timeout && err.Timeout() {
				t.Error("the node does not close the connection")
			}
			return
		}
	}
}

// A violation of the protocol ends the connection. No handler sees the frame.
func TestProtocolErrors(t *testing.T) {
	f := func(name string, wantServed int32, data ...[]byte) {
		t.Run(name, func(t *testing.T) {
			var served atomic.Int32
			_, address := startServer(t, func(_ http.ResponseWriter, r *http.Request) {
				served.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
			})
			p := connect(t, address)
			for _, part := range data {
				p.send(part)
			}
			p.awaitClose(t)
			if got := served.Load(); got > wantServed {
				t.Errorf("%d requests were served", got)
			}
		})
	}
	open := func(id uint64) []byte { return muxframes.AppendHead(nil, id, muxframes.End, []byte(request), nil) }
	chunked := []byte("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n")
	f("no hello", 0, open(1))
	f("two hellos", 0, hello(), hello())
	f("not a frame", 0, hello(), []byte("GET / HTTP/1.1\r\nHost: h\r\n\r\n"))
	f("the same stream again", 1, hello(), open(1), open(1))
	f("a lower stream", 1, hello(), open(3), open(2))
	f("data of an unopened stream", 0, hello(), muxframes.AppendData(nil, 1, 0, []byte("x")))
	f("window of an unopened stream", 0, hello(), muxframes.AppendWindow(nil, 1, 1))
	f("reset of an unopened stream", 0, hello(), muxframes.AppendReset(nil, 1, muxframes.CodeCancel))
	f("too large a window", 1, hello(), muxframes.AppendHead(nil, 1, 0, chunked, nil), muxframes.AppendWindow(nil, 1, 1<<31-1))
}

// A body that exceeds its window ends the connection.
func TestWindowExceeded(t *testing.T) {
	_, address := startServer(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	p := connect(t, address)
	data := muxframes.AppendHead(hello(), 1, 0, []byte("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"), nil)
	for range windowSize/muxframes.PieceMax + 1 {
		data = muxframes.AppendData(data, 1, 0, make([]byte, muxframes.PieceMax))
	}
	p.send(data)
	p.awaitClose(t)
}

// A malformed head gets the response 400. The connection continues.
func TestMalformedHeads(t *testing.T) {
	_, address := startServer(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	p := connect(t, address)
	p.send(hello())
	id := uint64(0)
	f := func(head, body, want string) {
		t.Helper()
		id++
		p.send(muxframes.AppendHead(nil, id, muxframes.End, []byte(head), []byte(body)))
		response := p.next(t)
		if got := string(response.Head[:min(len(response.Head), len("HTTP/1.1 200"))]) + " " + string(response.Body); response.Stream != id || !strings.HasPrefix(got, want) {
			t.Errorf("%q: %d %q", head, response.Stream, got)
		}
	}
	f(request, "", "HTTP/1.1 200 ")
	f("GET / HTTP/1.1\r\nHost: h\r\n", "", "HTTP/1.1 400 ")
	f("", "", "HTTP/1.1 400 ")
	f(request+request, "", "HTTP/1.1 400 ")
	f("GET / HTTP/1.0\r\nHost: h\r\n\r\n", "", "HTTP/1.1 400 ")
	f("GET / HTTP/1.1\r\n\r\n", "", "HTTP/1.1 400 ")
	f("GET / HTTP/1.1\r\nHost: h\r\nbad name: x\r\n\r\n", "", "HTTP/1.1 400 ")
	f("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\n", "hello", "HTTP/1.1 200 hello")
	// The body of a stream is not encoded in chunks.
	f("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n", "0\r\n\r\n", "HTTP/1.1 200 0\r\n\r\n")
	f(request, "ignored", "HTTP/1.1 200 ")
}

// Reading a body that is shorter or longer than its Content-Length returns an error.
func TestWrongContentLength(t *testing.T) {
	errs := make(chan error, 1)
	_, address := startServer(t, func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		errs <- err
	})
	p := connect(t, address)
	p.send(hello())
	for id, body := range []string{"four", "sixsix"} {
		p.send(muxframes.AppendHead(nil, uint64(id+1), muxframes.End, []byte("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\n"), []byte(body)))
		if err := <-errs; err == nil {
			t.Errorf("reading %q succeeded", body)
		}
	}
}

// The request has the trailers after its body was read. Malformed ones return an error, and the connection continues.
func TestRequestTrailers(t *testing.T) {
	type outcome struct {
		trailer http.Header
		err     error
	}
	read := make(chan outcome, 1)
	_, address := startServer(t, func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		read <- outcome{r.Trailer, err}
	})
	p := connect(t, address)
	p.send(hello())
	id := uint64(0)
	f := func(fields, lines, want string, valid bool) {
		t.Helper()
		id++
		p.send(muxframes.AppendTrailers(muxframes.AppendHead(nil, id, 0, []byte("POST / HTTP/1.1\r\nHost: h\r\n"+fields+"\r\n"), []byte("body")), id, []byte(lines)))
		if got := <-read; fmt.Sprint(got.trailer) != want || (got.err == nil) != valid {
			t.Errorf("%q: %v, %v", lines, got.trailer, got.err)
		}
	}
	const chunked = "Transfer-Encoding: chunked\r\n"
	f(chunked, "A: b\r\na: c\r\nB:d\r\n", "map[A:[b c] B:[d]]", true)
	f(chunked+"Trailer: x, A\r\n", "A: b\r\n", "map[A:[b] X:[]]", true)
	f(chunked, "no colon\r\n", "map[]", false)
	f(chunked, "bad name: x\r\n", "map[]", false)
	f(chunked, "A: b\x00\r\n", "map[]", false)
	f(chunked, "A: b", "map[]", false)
	f("Content-Length: 4\r\n", "A: b\r\n", "map[]", true)
}

// Requests beyond StreamsMax are refused. A request whose stream was reset counts until its handler returns.
func TestStreamsMax(t *testing.T) {
	var running atomic.Int32
	release := make(chan struct{})
	_, address := startServer(t, func(http.ResponseWriter, *http.Request) {
		running.Add(1)
		<-release
	})
	p := connect(t, address)
	data := hello()
	for id := uint64(1); id <= StreamsMax+10; id++ {
		data = muxframes.AppendHead(data, id, muxframes.End, []byte(request), nil)
		data = muxframes.AppendReset(data, id, muxframes.CodeCancel)
	}
	p.send(data)
	for id := uint64(StreamsMax + 1); id <= StreamsMax+10; id++ {
		if f := p.next(t); f.Type != muxframes.TypeReset || f.Stream != id || muxframes.ResetCode(f.Number) != muxframes.CodeRefused {
			t.Errorf("stream %d: %+v", id, f)
		}
	}
	wait.For(t, "the handlers", func() bool { return running.Load() >= StreamsMax })
	if got := running.Load(); got != StreamsMax {
		t.Errorf("%d handlers are running", got)
	}
	close(release)
}

// A response stops when its window is used up, and others continue. Frames of later versions are skipped.
func TestResponseWindow(t *testing.T) {
	_, address := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/long" {
			_, _ = w.Write(make([]byte, 1<<20))
			return
		}
		_, _ = io.WriteString(w, "short")
	})
	p := connect(t, address)
	p.send(muxframes.AppendHead(hello(), 1, muxframes.End, []byte("GET /long HTTP/1.1\r\nHost: h\r\n\r\n"), nil))
	read := func(want int) (got int) {
		for got < want {
			f := p.next(t)
			got += len(f.Body)
			if f.Stream != 1 {
				t.Fatalf("%+v", f)
			}
		}
		return got
	}
	if got := read(muxframes.WindowMin); got != muxframes.WindowMin {
		t.Errorf("%d bytes arrived, want %d", got, muxframes.WindowMin)
	}
	later := append([]byte{0xc0, 9, 9, 9, 0, 0, 0, 2}, make([]byte, 10)...)
	p.send(muxframes.AppendHead(later, 2, muxframes.End, []byte(request), nil))
	if f := p.next(t); f.Stream != 2 || string(f.Body) != "short" || !f.Ends() {
		t.Errorf("%+v", f)
	}
	p.send(muxframes.AppendWindow(nil, 1, 100))
	if got := read(100); got != 100 {
		t.Errorf("%d bytes arrived, want 100", got)
	}
}

// After GOAWAY the node serves the streams that are open, and ignores later ones. It waits until the proxy closes the connection.
func TestGoAway(t *testing.T) {
	var served atomic.Int32
	release := make(chan struct{})
	server, address := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
		served.Add(1)
		<-release
	})
	p := connect(t, address)
	p.send(muxframes.AppendHead(hello(), 5, muxframes.End, []byte(request), nil))
	wait.For(t, "the handler", func() bool { return served.Load() > 0 })
	drained := make(chan error, 1)
	go func() { drained <- server.Drain(context.Background()) }()
	if f := p.next(t); f.Type != muxframes.TypeGoAway || f.Number != 5 {
		t.Errorf("%+v", f)
	}
	p.send(muxframes.AppendData(muxframes.AppendHead(nil, 6, 0, []byte(request), nil), 6, muxframes.End, nil))
	close(release)
	if f := p.next(t); f.Stream != 5 || !f.Ends() {
		t.Errorf("%+v", f)
	}
	_ = p.Close()
	if err := <-drained; err != nil || served.Load() != 1 {
		t.Errorf("%v; %d requests were served", err, served.Load())
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "GET /.stead/mux HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: stead-mux/1\r\nStead-Mux: 1\r\n\r\n")
	if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != 503 {
		t.Errorf("%v, %v", response, err)
	}
}

// Whatever a proxy sends, the node sends valid frames, and ends all streams with the connection.
func FuzzConn(f *testing.F) {
	f.Add(muxframes.AppendHead(hello(), 1, muxframes.End, []byte(request), nil))
	f.Add(muxframes.AppendReset(muxframes.AppendData(muxframes.AppendHead(hello(), 1, 0, []byte("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\n"), []byte("a")), 1, muxframes.End, []byte("bc")), 1, muxframes.CodeCancel))
	f.Add(muxframes.AppendWindow(muxframes.AppendHead(muxframes.AppendHead(hello(), 1, muxframes.End, []byte(request), nil), 2, 0, []byte("POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n"), nil), 2, 99))
	f.Add(muxframes.AppendTrailers(muxframes.AppendHead(hello(), 1, 0, []byte("POST / HTTP/1.1\r\nHost: h\r\nTrailer: A\r\nTransfer-Encoding: chunked\r\n\r\n"), []byte("b")), 1, []byte("A: b\r\n")))
	f.Add(muxframes.AppendGoAway(hello(), 1))
	server := NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(w, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
		for name, values := range r.Trailer {
			w.Header()[http.TrailerPrefix+name] = values
		}
	}), slog.New(slog.DiscardHandler))
	upgrade := httptest.NewRequest(http.MethodGet, muxframes.Path, nil)
	f.Fuzz(func(t *testing.T, data []byte) {
		here, there := net.Pipe()
		_ = here.SetDeadline(time.Now().Add(wait.Limit))
		c := newConn(server, upgrade.WithContext(t.Context()))
		served := make(chan error, 1)
		go func() { served <- c.serve(there, nil) }()
		read := make(chan error, 1)
		go func() {
			responses := muxframes.NewReader(here, nil)
			for {
				if _, err := responses.Next(); err != nil {
					read <- err
					return
				}
			}
		}()
		_, _ = here.Write(data)
		_ = here.Close()
		select {
		case <-served:
		case <-time.After(wait.Limit):
			t.Fatal("the connection has not ended")
		}
		if err, violation := (<-read).(muxframes.ProtocolError); violation {
			t.Fatalf("the node has sent a malformed frame: %v", err)
		}
		if len(c.streams) != 0 {
			t.Fatalf("%d streams are left", len(c.streams))
		}
	})
}
