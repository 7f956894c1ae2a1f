package h2

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// TestStreamRead checks that a request is read as HTTP/1.1, with buffers of any size, and that only a whole one looks complete.
func TestStreamRead(t *testing.T) {
	f := func(fields []string, rest func(*client), want string, wantErr error) {
		t.Helper()
		for _, wrap := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader} {
			synctest.Test(t, func(t *testing.T) {
				serve, streams := handOver(t)
				c := connect(t, serve)
				c.head(1, false, put, fields)
				s := <-streams
				_ = c.WriteDataPadded(1, false, []byte("the body of it"), make([]byte, 3))
				rest(c)
				synctest.Wait()
				if got, err := io.ReadAll(wrap(s)); string(got) != "PUT / HTTP/1.1\r\nHost: h\r\n"+want || err != wantErr {
					t.Errorf("got %q, %v; want %q, %v", got, err, want, wantErr)
				}
			})
		}
	}
	end := func(c *client) { _ = c.WriteData(1, true, nil) }
	const chunked = "Transfer-Encoding: chunked\r\n"
	f([]string{"content-length", "14"}, end, "Content-Length: 14\r\n\r\nthe body of it", nil)
	f([]string{"content-length", "15"}, end, "Content-Length: 15\r\n\r\nthe body of it", errLength)
	f([]string{"content-length", "13"}, end, "Content-Length: 13\r\n\r\n", errFrames)
	f([]string{"cookie", "b", "x-a_b", "", "cookie", "a"}, end, "Cookie: b; a\r\nX-A_b: \r\n"+chunked+"\r\ne\r\nthe body of it\r\n0\r\n\r\n", nil)
	f([]string{"trailer", "X-Sum, a"}, func(c *client) { c.head(1, true, []string{"x-sum", "7", "other", "8"}) },
		chunked+"Trailer: A, X-Sum\r\n\r\ne\r\nthe body of it\r\n0\r\nX-Sum: 7\r\n\r\n", nil)
	f(nil, func(c *client) { end(c); _ = c.WriteRSTStream(1, http2.ErrCodeCancel) }, chunked+"\r\n", io.ErrUnexpectedEOF)
	f(nil, func(c *client) { _ = c.socket.Close() }, chunked+"\r\n", io.ErrUnexpectedEOF)
}

// TestStreamWrite checks that a response is translated however it is split, and that one which is cut short is reset.
func TestStreamWrite(t *testing.T) {
	f := func(data string, size int, wantErr bool, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, func(s *Stream) {
				var err error
				for piece := range slices.Chunk([]byte(data), size) {
					_, err = s.Write(piece)
				}
				if (err != nil) != wantErr {
					t.Errorf("%.60q: got %v", data, err)
				}
			})
			c.head(1, true, get)
			c.expect(want...)
		})
	}
	const ok, reset = "HTTP/1.1 200 OK\r\n", "RST_STREAM 1 INTERNAL_ERROR"
	const chunked = ok + "Transfer-Encoding: chunked\r\n\r\n1\r\nb\r\n"
	for _, size := range []int{1, 3, 1000} {
		f(ok+"Content-Length: 1\r\nConnection: close\r\n\r\nb", size, false, "HEADERS 1 :status=200 content-length=1", "DATA 1 1 end")
		f(ok+"Content-Length: 2\r\n\r\nb", size, false, "HEADERS 1 :status=200 content-length=2", "DATA 1 1", reset)
		f(chunked+"0\r\nX: y\r\n\r\n", size, false, "HEADERS 1 :status=200", "DATA 1 1", "HEADERS 1 x=y end")
		f(chunked+"0\r\n\r\n", size, false, "HEADERS 1 :status=200", "DATA 1 1", "DATA 1 0 end")
		f(chunked, size, false, "HEADERS 1 :status=200", "DATA 1 1", reset)
		f("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No\r\n\r\n", size, false, "HEADERS 1 :status=100", "HEADERS 1 :status=204 end")
		f(ok+"Content-L", size, false, reset)
		f("HTTP/1.1 204 No\r\n\r\n+", size, true, "HEADERS 1 :status=204 end")
		f(ok+"\r\n", size, true, reset)
		f("nonsense\r\n\r\n", size, true, reset)
	}
	f(strings.Repeat("x", responseHeadMax+1), 1<<20, true, reset)
	f("HTTP/1.1 204 No\r\nX: "+strings.Repeat("x", 100_000)+"\r\n\r\n", 1<<20, false, "HEADERS 1 :status=204 x=xxxxxxxxxxxxxxxxxxxx end")
}

// TestSendWindows checks that streams take turns within the window of the connection, and that a setting changes their windows.
func TestSendWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, respondWith(responseOf(200_000)), initialWindow(100_000))
		c.head(1, true, get)
		c.expect("HEADERS 1 :status=200 content-length=200000", "DATA 1 16384", "DATA 1 16384", "DATA 1 16384", "DATA 1 16383")
		c.head(3, true, get)
		c.expect("HEADERS 3 :status=200 content-length=200000")
		_ = c.WriteWindowUpdate(0, 40_000)
		c.expect("DATA 1 16384", "DATA 3 16384", "DATA 1 7232")
		_ = c.WriteSettings(initialWindow(16_385))
		_ = c.WriteWindowUpdate(0, 1<<20)
		c.expect("SETTINGS ack", "DATA 3 1")
		_ = c.WriteWindowUpdate(1, 65_535+16_384+7_232-16_385+2)
		c.expect("DATA 1 2")
	})
}

// TestEarlyResponse checks when a response ends that is complete before its request, and that the frames which cross the reset
// are ignored.
func TestEarlyResponse(t *testing.T) {
	f := func(response string, fields []string, wantEarly, wantLate []string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, func(s *Stream) {
				respondWith(response)(s)
				if s.CloseWrite() == nil {
					_ = s.SetReadDeadline(time.Now().Add(time.Second))
					_, _ = io.Copy(io.Discard, s)
				}
			})
			c.head(1, false, put, fields)
			c.expect(wantEarly...)
			c.data(1, 10)
			time.Sleep(time.Second)
			c.expect(wantLate...)
			c.data(1, 10)
			c.head(1, true, []string{"x", "y"})
			c.expect()
		})
	}
	const head, reset = "HEADERS 1 :status=200 content-length=2", "RST_STREAM 1 NO_ERROR"
	f(okResponse, nil, []string{head, "DATA 1 1"}, []string{"DATA 1 1 end", reset})
	f("HTTP/1.1 204 No\r\n\r\n", nil, nil, []string{"HEADERS 1 :status=204 end", reset})
	f("HTTP/1.1 401 No\r\nContent-Length: 1\r\n\r\nn", nil, []string{"HEADERS 1 :status=401 content-length=1", "DATA 1 1 end"}, []string{reset})
	f(okResponse, []string{"te", "trailers"}, []string{head, "DATA 1 1", "DATA 1 1 end", reset}, nil)
}

// TestStreamInterrupts checks that deadlines, Close and a reset end a Read that waits, and that a timeout loses no bytes.
func TestStreamInterrupts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, streams := handOver(t)
		c := connect(t, serve)
		id, p := uint32(1), make([]byte, 100)
		f := func(interrupt func(*Stream), want error, wantAfter time.Duration) *Stream {
			t.Helper()
			id += 2
			c.head(id, false, put, []string{"content-length", "9"})
			s, began := <-streams, time.Now()
			_, _ = s.Read(p)
			_ = s.SetReadDeadline(began.Add(3 * time.Second))
			time.AfterFunc(time.Second, func() { interrupt(s) })
			if _, err := s.Read(p); !errors.Is(err, want) || time.Since(began) != wantAfter {
				t.Errorf("got %v after %v, want %v after %v", err, time.Since(began), want, wantAfter)
			}
			return s
		}
		f(func(s *Stream) { _ = s.SetReadDeadline(past) }, os.ErrDeadlineExceeded, time.Second)
		f(func(s *Stream) { _ = s.Close() }, net.ErrClosed, time.Second)
		f(respondWith("HTTP/1.1 100 Continue\r\n\r\n"), os.ErrDeadlineExceeded, time.Second+streamTimeout)
		s := f(func(*Stream) {}, os.ErrDeadlineExceeded, 3*time.Second)
		_ = s.SetReadDeadline(time.Time{})
		_ = c.WriteData(id, true, []byte("the whole"))
		if got, err := io.ReadAll(s); string(got) != "the whole" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
		cancelled := make(chan struct{})
		s = f(func(s *Stream) {
			s.OnCancel(func() { close(cancelled) })
			_ = c.WriteRSTStream(s.id, http2.ErrCodeCancel)
		}, io.ErrUnexpectedEOF, time.Second)
		<-cancelled
		isCalled := false
		s.OnCancel(func() { isCalled = true })
		if _, err := fmt.Fprint(s, okResponse); err == nil || !isCalled {
			t.Errorf("after the reset: Write returns %v; the function was called: %v", err, isCalled)
		}
	})
}
