package inbound

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/wire"
)

// textConn is a connection on which a text arrives in pieces.
type textConn struct {
	net.Conn
	text  string // not read yet
	piece int
	read  int // bytes of the text
	sent  bytes.Buffer
}

func (s *textConn) Read(p []byte) (int, error) {
	if s.text == "" {
		return 0, io.EOF
	}
	n := copy(p, s.text[:min(s.piece, len(s.text))])
	s.text, s.read = s.text[n:], s.read+n
	return n, nil
}

func (s *textConn) Write(p []byte) (int, error)      { return s.sent.Write(p) }
func (s *textConn) SetReadDeadline(time.Time) error  { return nil }
func (s *textConn) SetWriteDeadline(time.Time) error { return nil }

// readAll reads all requests in a text that arrives in pieces. It returns the bytes of each, and why it stopped.
func readAll(text string, piece, buffer int) (requests []string, err error) {
	return readAllInto(text, piece, buffer, func(int) int { return buffer })
}

// readAllInto is readAll with a separate size of the buffer for each request's body.
func readAllInto(text string, piece, headMax int, buffer func(request int) int) (requests []string, err error) {
	peer := &textConn{text: text, piece: piece}
	config := Config{HeadMax: headMax, BodyMax: 1 << 40, IdleTimeout: time.Hour, HeadTimeout: time.Hour, StreamTimeout: time.Hour}
	conn := &Conn{Conn: peer, server: &Server{initialConfig: config, buffers: socket.NewGrowingBufferPool(bodyBuffer+100, headMax+bodyBuffer)}}
	for {
		if err := conn.next(); err != nil {
			return requests, err
		}
		begin := peer.read - len(conn.in.buffered()) - (conn.in.headEnd - headStart(conn))
		for p := make([]byte, buffer(len(requests))); err == nil && conn.body.left != 0; {
			_, err = conn.body.Read(p)
		}
		requests = append(requests, text[begin:peer.read-len(conn.in.buffered())])
		if conn.body.left != 0 {
			return requests, err
		}
		err = nil
		conn.headReceived = false
		conn.release()
		conn.busy.Store(false)
	}
}

// headStart returns the position of the current head in the buffer, of which it is a slice.
func headStart(c *Conn) int { return cap(*c.in.data) - cap(c.head.Method) }

func TestConnReadsRequests(t *testing.T) {
	put := "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello"
	chunked := "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n"
	get := "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
	f := func(text string, want []string, wantErr error) {
		t.Helper()
		for _, piece := range []int{1, 2, 7, 50, 1 << 20} {
			got, err := readAll(text, piece, 1024)
			if strings.Join(got, "|") != strings.Join(want, "|") || !errors.Is(err, wantErr) {
				t.Errorf("%q in pieces of %d: got %q, %v", text, piece, got, err)
			}
		}
	}
	f(get, []string{get}, io.EOF)
	f("\r\n"+get, []string{get}, io.EOF)
	f("\r\n\r\n"+get+"\r\n\r\n\r\n"+put+"\r\n", []string{get, put}, io.EOF)
	f(strings.Repeat("\r\n", 2000)+get, []string{get}, io.EOF)
	f(get+"\r", []string{get}, ErrTruncated)
	f(put+chunked+get+"\r\n"+put, []string{put, chunked, get, put}, io.EOF)
	f(get+"GET", []string{get}, ErrTruncated)
	f(get+put[:len(put)-1], []string{get, put[:len(put)-1]}, ErrTruncated)
	f(get+"GET /"+strings.Repeat("x", 1024)+" HTTP/1.1\r\nHost: h\r\n\r\n", []string{get}, ErrHeadTooLarge)
	for _, bad := range []string{"GET / HTTP/1.1\nHost: h\r\n\r\n", "\n" + get, "\r\n\n" + get, "\r\r\n" + get} {
		got, err := readAll(get+bad+get, 1<<20, 1024)
		var syntax wire.SyntaxError
		if len(got) != 1 || got[0] != get || !errors.As(err, &syntax) {
			t.Errorf("%q: got %q, %v", bad, got, err)
		}
	}
}

// TestLongHeadBuffer checks that a connection has a large buffer only while a head is long, and none while it is idle.
func TestLongHeadBuffer(t *testing.T) {
	head := func(length int) string {
		return "GET / HTTP/1.1\r\nHost: h\r\nA: " + strings.Repeat("x", length) + "\r\n\r\n"
	}
	peer := new(textConn)
	config := Config{HeadMax: HeadLimit, BodyMax: 1, IdleTimeout: time.Hour, HeadTimeout: time.Hour, StreamTimeout: time.Hour}
	conn := &Conn{Conn: peer, server: &Server{initialConfig: config, buffers: newBufferPool()}}
	for _, length := range []int{10, headBuffer + 1, HeadLimit - 100, 10} {
		peer.text, peer.piece = head(length), 1000
		if err := conn.next(); err != nil || len(conn.head.Fields[1].Value) != length {
			t.Fatalf("%d bytes: %v", length, err)
		}
		if size := len(*conn.in.data); length < headBuffer && size != headBuffer+bodyBuffer || size < length+bodyBuffer || size > 2*(length+bodyBuffer)+headBuffer+bodyBuffer {
			t.Errorf("the buffer for a head of %d bytes has %d", length, size)
		}
		if conn.release(); conn.in.data != nil {
			t.Error("the idle connection has a buffer")
		}
	}
}

// TestPipelinedRequests checks that many requests that were read at once are returned one by one.
func TestPipelinedRequests(t *testing.T) {
	get := "GET / HTTP/1.1\r\nHost: h\r\n\r\n"
	got, err := readAllInto(strings.Repeat(get, 50), 1<<20, 1<<16, func(request int) int {
		if request == 0 {
			return 1 << 16
		}
		return len(get) + 10
	})
	if len(got) != 50 || got[49] != get || err != io.EOF {
		t.Fatalf("got %d requests, %v", len(got), err)
	}
}

// FuzzConn checks that the same requests are read however the data is split, and that these are the data itself,
// except for empty lines between them.
func FuzzConn(f *testing.F) {
	f.Add("GET / HTTP/1.1\r\nHost: h\r\n\r\nPUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nhi\r\nGET", 3)
	f.Add("PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nA: b\r\n\r\nGET / HTTP/1.1\n\n", 5)
	f.Fuzz(func(t *testing.T, text string, piece int) {
		if piece < 1 {
			piece = 1
		}
		whole, wholeErr := readAll(text, 1<<20, 512)
		cut, cutErr := readAll(text, piece, 512)
		if strings.Join(whole, "|") != strings.Join(cut, "|") || wholeErr != cutErr {
			t.Fatalf("%q is read as %q (%v), in pieces of %d as %q (%v)", text, whole, wholeErr, piece, cut, cutErr)
		}
		rest := text
		for _, message := range whole {
			for strings.HasPrefix(rest, "\r\n") {
				rest = rest[2:]
			}
			after, found := strings.CutPrefix(rest, message)
			if !found {
				t.Fatalf("%q is read as %q", text, whole)
			}
			rest = after
		}
	})
}
