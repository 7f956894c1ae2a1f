package proxyproto

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// connect returns both ends of a TCP connection. The accepted one expects a header.
func connect(t *testing.T, timeout time.Duration) (peer net.Conn, conn *Conn, failed <-chan error) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	if peer, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	socket, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = peer.Close(), socket.Close() })
	failures := make(chan error, 1)
	return peer, New(socket, Config{Timeout: timeout, Failed: func(_ *Conn, err error) { failures <- err }}), failures
}

func TestConn(t *testing.T) {
	peer, conn, _ := connect(t, time.Minute)
	if conn.RemoteAddr().String() != peer.LocalAddr().String() {
		t.Errorf("before the header RemoteAddr returned %v", conn.RemoteAddr())
	}
	go func() {
		for _, piece := range []string{"PRO", "XY TCP4 1.2.3.4 5.6.7.8 80 443\r", "\nhel", "lo"} {
			_, _ = io.WriteString(peer, piece)
			time.Sleep(time.Millisecond) // so that most pieces arrive separately
		}
		_ = peer.Close()
	}()
	got, err := io.ReadAll(conn)
	if string(got) != "hello" || err != nil || conn.RemoteAddr().String() != "1.2.3.4:80" || conn.RawRemoteAddr().String() != peer.LocalAddr().String() {
		t.Errorf("read %q from %v, peer %v: %v", got, conn.RemoteAddr(), conn.RawRemoteAddr(), err)
	}
}

func TestConnFails(t *testing.T) {
	f := func(data string, timeout time.Duration, want error) {
		t.Helper()
		peer, conn, failed := connect(t, timeout)
		_, _ = io.WriteString(peer, data)
		_ = conn.SetReadDeadline(time.Now().Add(time.Hour)) // does not extend the time for the header
		if timeout == time.Minute {
			_ = peer.(*net.TCPConn).CloseWrite()
		}
		for range 2 {
			if n, err := conn.Read(make([]byte, 100)); n != 0 || !errors.Is(err, want) {
				t.Errorf("%q: read %d, %v", data, n, err)
			}
		}
		if want != io.EOF {
			<-failed
		}
		_ = peer.SetReadDeadline(time.Now().Add(wait.Limit))
		if _, err := peer.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q: the connection was not closed: %v", data, err)
		}
	}
	f("GET / HTTP/1.1\r\n\r\n", time.Minute, ErrNoHeader)
	f("PROXY TCP9\r\n", time.Minute, ErrMalformed)
	f("PROXY TCP4 1.2.3.4", time.Minute, io.EOF)
	f("", time.Minute, io.EOF)
	f("PROXY TCP4 1.2.3.4", 20*time.Millisecond, os.ErrDeadlineExceeded)
	f("", 20*time.Millisecond, os.ErrDeadlineExceeded)
}

// TestReadDeadlineAppliesAfterHeader checks that a deadline set before the header was read also applies to the data
// after it.
func TestReadDeadlineAppliesAfterHeader(t *testing.T) {
	t.Parallel()
	peer, conn, _ := connect(t, time.Minute)
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second)) // a busy machine needs some of it for the first read
	_, _ = io.WriteString(peer, "PROXY UNKNOWN\r\nx")
	if n, err := conn.Read(make([]byte, 10)); n != 1 || err != nil {
		t.Fatalf("read %d, %v", n, err)
	}
	if _, err := conn.Read(make([]byte, 10)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: read %v", err)
	}
	_ = conn.SetReadDeadline(time.Time{})
	_, _ = io.WriteString(peer, "y")
	if n, err := conn.Read(make([]byte, 10)); n != 1 || err != nil {
		t.Errorf("read %d, %v", n, err)
	}
}

// TestShortDeadlineKeepsHeader checks that a read that times out before the header is complete loses none of it.
func TestShortDeadlineKeepsHeader(t *testing.T) {
	peer, conn, _ := connect(t, time.Minute)
	for _, piece := range []string{"", "PROXY TCP4 1.2.3.4 ", "5.6.7.8 80"} {
		_, _ = io.WriteString(peer, piece)
		_ = conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 10)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("after %q: read %v", piece, err)
		}
	}
	_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
	_, _ = io.WriteString(peer, " 443\r\nx")
	if n, err := conn.Read(make([]byte, 10)); n != 1 || err != nil || conn.RemoteAddr().String() != "1.2.3.4:80" {
		t.Errorf("read %d from %v: %v", n, conn.RemoteAddr(), err)
	}
}
