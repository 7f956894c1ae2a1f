//go:build linux && (amd64 || arm64)

package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// connect returns the two ends of a connection, and a Socket for the first.
func connect(t *testing.T) (*goSocket, *net.TCPConn, *net.TCPConn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	peer, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	for _, end := range []net.Conn{conn, peer} {
		t.Cleanup(func() { _ = end.Close() })
		_ = end.SetDeadline(time.Now().Add(wait.Limit))
	}
	return FromConn(conn).(*goSocket), conn.(*net.TCPConn), peer.(*net.TCPConn)
}

func write(t *testing.T, to net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(to, text); err != nil {
		t.Fatal(err)
	}
}

// awaitReadable waits until there is data to read, or the end of the connection.
func awaitReadable(t *testing.T, s *goSocket) {
	t.Helper()
	err := s.raw.Read(func(fd uintptr) bool {
		n, errno := rawIO(syscall.SYS_RECVFROM, fd, make([]byte, 1), syscall.MSG_PEEK)
		return n > 0 || errno == 0
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestReceive(t *testing.T) {
	s, conn, peer := connect(t)
	buffers := NewBufferPool(4)
	f := func(want string, wantErr error) {
		t.Helper()
		buffer, n, err := s.Receive(buffers)
		if !errors.Is(err, wantErr) || (buffer != nil) != (want != "") {
			t.Fatalf("got %v, %v, want %q, %v", buffer, err, want, wantErr)
		}
		if buffer != nil && string((*buffer)[:n]) != want {
			t.Errorf("got %q, want %q", (*buffer)[:n], want)
		}
	}
	write(t, peer, "abcdef")
	f("abcd", nil)
	f("ef", nil)
	time.AfterFunc(10*time.Millisecond, func() { _, _ = io.WriteString(peer, "later") })
	f("late", nil)
	f("r", nil)
	_ = conn.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	f("", os.ErrDeadlineExceeded)
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	_ = peer.Close()
	f("", io.EOF)
	_ = conn.Close()
	f("", net.ErrClosed)
}

// TestRoundTrip checks that requests get their responses, also in two parts, and that data on a new connection counts
// as the response.
func TestRoundTrip(t *testing.T) {
	s, conn, peer := connect(t)
	responses, request := NewBufferPool(16), make([]byte, 16)
	f := func(used bool, want string) {
		t.Helper()
		sent, err := s.RoundTrip([]byte("ask"), responses, used)
		if err != nil || sent.Stale || sent.Written != 3 || string((*sent.Buffer)[:sent.Read]) != want {
			t.Fatalf("got %+v, %v", sent, err)
		}
		responses.Put(sent.Buffer)
	}
	more := func(want string) {
		t.Helper()
		if buffer, n, err := s.Receive(responses); err != nil || string((*buffer)[:n]) != want {
			t.Fatalf("got %v, %v", buffer, err)
		}
	}
	write(t, peer, "early")
	awaitReadable(t, s)
	f(false, "early")
	served := make(chan error, 1)
	go func() {
		for range 100 {
			if _, err := io.ReadFull(peer, request[:3]); err != nil {
				served <- err
				return
			}
			_, _ = io.WriteString(peer, "answer")
		}
		_, err := io.ReadFull(peer, request[:3])
		_ = conn.SetReadDeadline(time.Now()) // the last request gets no response
		served <- err
	}()
	more("answer")
	for range 99 {
		f(true, "answer")
	}
	sent, err := s.RoundTrip([]byte("ask"), responses, true)
	if !errors.Is(err, os.ErrDeadlineExceeded) || sent.Written != 3 || sent.Buffer != nil {
		t.Fatalf("got %+v, %v", sent, err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	if err := <-served; err != nil {
		t.Fatal(err)
	}
	write(t, peer, "late")
	more("late")
}

// TestRoundTripStale checks that no request is sent on a used connection that has unexpected data or was closed.
func TestRoundTripStale(t *testing.T) {
	f := func(name string, unasked func(peer *net.TCPConn)) {
		t.Run(name, func(t *testing.T) {
			s, conn, peer := connect(t)
			unasked(peer)
			awaitReadable(t, s)
			sent, err := s.RoundTrip([]byte("ask"), NewBufferPool(16), true)
			if !sent.Stale || sent.Written != 0 || err != nil {
				t.Fatalf("got %+v, %v", sent, err)
			}
			_ = conn.CloseWrite()
			if got, _ := io.ReadAll(peer); len(got) > 0 {
				t.Errorf("%q was sent", got)
			}
		})
	}
	f("byte", func(peer *net.TCPConn) { write(t, peer, "x") })
	f("end", func(peer *net.TCPConn) { _ = peer.CloseWrite() })
}

// moreThanFits is more bytes than the kernel buffers for a connection.
const moreThanFits = 64 << 20

// TestRoundTripLongRequest checks that RoundTrip returns without waiting if the kernel accepts only a part of the request.
func TestRoundTripLongRequest(t *testing.T) {
	s, _, _ := connect(t)
	request := make([]byte, moreThanFits)
	sent, err := s.RoundTrip(request, NewBufferPool(16), true)
	if err != nil || sent.Written == 0 || sent.Written >= len(request) || sent.Buffer != nil {
		t.Errorf("got %+v, %v", sent, err)
	}
}

// TestSend checks that Send sends more than the kernel buffers, and returns at the deadline if the peer does not read.
func TestSend(t *testing.T) {
	s, conn, peer := connect(t)
	data := bytes.Repeat([]byte("01234567"), moreThanFits/8)
	got := make(chan []byte)
	go func() {
		all := make([]byte, len(data))
		_, _ = io.ReadFull(peer, all)
		got <- all
	}()
	if err := s.Send(data); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(<-got, data) {
		t.Error("the peer did not receive what was sent")
	}
	_ = conn.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
	if err := s.Send(data); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}

func TestFromConnOfPipe(t *testing.T) {
	conn, peer := net.Pipe()
	defer func() { _, _ = conn.Close(), peer.Close() }()
	if FromConn(conn) != nil {
		t.Error("FromConn returned a Socket for a pipe")
	}
}

// TestQuiet checks that Quiet reads and writes as the connection does, also more than the kernel buffers, and has the same errors.
func TestQuiet(t *testing.T) {
	_, conn, peer := connect(t)
	quiet, sent := Quiet(conn), bytes.Repeat([]byte("0123456789"), 1<<20)
	go func() { _, _ = io.CopyN(peer, peer, int64(len(sent))) }()
	written := make(chan int)
	go func() { n, _ := quiet.Write(sent); written <- n }()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(quiet, got); <-written != len(sent) || err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("other bytes have come back: %v", err)
	}
	f := func(want error) {
		t.Helper()
		if n, err := quiet.Read(got); n != 0 || !errors.Is(err, want) {
			t.Errorf("got %d, %v, want %v", n, err, want)
		}
	}
	_ = conn.SetDeadline(time.Now().Add(10 * time.Millisecond))
	f(os.ErrDeadlineExceeded)
	if n, err := quiet.Write(sent); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a write after the deadline returned %d, %v", n, err)
	}
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	_ = quiet.(interface{ CloseWrite() error }).CloseWrite()
	if n, err := peer.Read(got); err != io.EOF {
		t.Errorf("after CloseWrite the peer has read %d, %v", n, err)
	}
	_ = peer.Close()
	f(io.EOF)
	_ = conn.Close()
	f(net.ErrClosed)
}
