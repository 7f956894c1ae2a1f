//go:build linux && (amd64 || arm64)

package poller

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/http/socket"
)

var buffers = socket.NewBufferPool(1 << 10)

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got the error %v, want %v", got, want)
	}
}

func wantRead(t *testing.T, from io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(from, got); err != nil || string(got) != want {
		t.Errorf("read %q and %v, want %q", got, err, want)
	}
}

// awaitArrival waits until the kernel has one of the events for a socket.
func awaitArrival(t *testing.T, c *Conn, events int16) {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: c.fd, Events: events}}, int(patience.Milliseconds()))
		if err != unix.EINTR {
			if n != 1 {
				t.Errorf("nothing has arrived: %v", err)
			}
			return
		}
	}
}

// The count of a write is exact, whenever a deadline or Close stops it: a retry depends on that.
func TestPeerGetsExactlyWhatWriteReports(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		var all sync.WaitGroup
		for i := range uint64(100) {
			conn, peer := r.connect(t)
			random := rand.New(rand.NewPCG(i, 1))
			piece, stopAfter := bytes.Repeat([]byte{byte(i)}, 1+random.IntN(2*batchedSizeMax)), time.Duration(random.IntN(5000))*time.Microsecond
			all.Go(func() {
				time.Sleep(stopAfter)
				if i%2 == 0 {
					_ = conn.Close()
				}
				_ = conn.SetWriteDeadline(time.Unix(1, 0))
			})
			all.Go(func() {
				written := 0
				for n, err := 0, error(nil); err == nil; written += n {
					n, err = conn.Write(piece)
				}
				_ = conn.Close()
				got, err := io.ReadAll(peer)
				if err != nil || len(got) != written || bytes.Count(got, piece[:1]) != written {
					t.Errorf("connection %d: %d bytes were reported, and %d arrived, %d of them its own: %v", i, written, len(got), bytes.Count(got, piece[:1]), err)
				}
			})
		}
		all.Wait()
	})
}

// Connections are closed in the middle of reads and writes, and new ones get their descriptors.
func TestBytesStayOnTheirConnection(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		var all sync.WaitGroup
		var connecting sync.Mutex
		for worker := range uint64(32) {
			all.Go(func() {
				random := rand.New(rand.NewPCG(worker, 2))
				for round := range 20 {
					connecting.Lock()
					conn, client := r.connectBoth(t)
					connecting.Unlock()
					all.Go(func() { _, _ = io.Copy(conn, conn); _ = conn.Close() })
					timer := time.AfterFunc(time.Duration(random.IntN(2000))*time.Microsecond, func() { _ = conn.Close() })
					echoUntilError(t, client, fmt.Appendf(nil, "worker %d, round %d", worker, round))
					timer.Stop()
					_ = client.Close()
				}
			})
		}
		all.Wait()
	})
}

func echoUntilError(t *testing.T, conn net.Conn, message []byte) {
	got := make([]byte, len(message))
	for {
		_, _ = conn.Write(message) // the read fails, too
		if _, err := io.ReadFull(conn, got); err != nil {
			return
		}
		if !bytes.Equal(got, message) {
			t.Errorf("sent %q, and got %q", message, got)
		}
	}
}

// Requests that start together share a batch, in which some connections are not idle.
func TestRoundTripSendsNothingOnStaleConnection(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		var all sync.WaitGroup
		start := make(chan struct{})
		for i := range 3 * batchMax {
			conn, peer := r.connect(t)
			isStale := i%3 != 0
			all.Go(func() {
				<-start
				switch i % 3 {
				case 1:
					_, _ = peer.Write([]byte("stray"))
				case 2:
					_ = peer.CloseWrite()
				default:
					all.Go(func() { wantRead(t, peer, "request"); _, _ = peer.Write([]byte("response")) })
				}
				if isStale {
					awaitArrival(t, conn, unix.POLLIN)
				}
				got, err := conn.RoundTrip([]byte("request"), buffers, true)
				isAnswered := got.Buffer != nil && string((*got.Buffer)[:got.Read]) == "response"
				if err != nil || got.Stale != isStale || isAnswered == isStale || isStale && got.Written > 0 {
					t.Errorf("connection %d: got %+v and %v", i, got, err)
				}
				_ = conn.CloseWrite()
				if rest, _ := io.ReadAll(peer); len(rest) > 0 {
					t.Errorf("connection %d: the peer got %q", i, rest)
				}
			})
		}
		close(start)
		all.Wait()
	})
}

func TestRoundTripFollowsTheReadDeadline(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		conn, peer := r.connect(t)
		check(t, conn.SetDeadline(time.Unix(1, 0)))
		got, err := conn.RoundTrip([]byte("late"), buffers, false)
		if wantError(t, err, os.ErrDeadlineExceeded); got.Written > 0 {
			t.Errorf("%d bytes were sent after the deadline", got.Written)
		}
		check(t, conn.SetReadDeadline(time.Now().Add(patience)))
		_, err = peer.Write([]byte("early"))
		check(t, err)
		got, err = conn.RoundTrip([]byte("request"), buffers, false)
		if err != nil || got.Read != len("early") {
			t.Errorf("got %+v and %v", got, err)
		}
		wantRead(t, peer, "request")
	})
}

// epoll reports these sockets once, and the first read leaves something behind although it does not fill its buffer.
func TestShortReadBeforeEndOrUrgentData(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		conn, peer := r.connect(t)
		_, _ = peer.Write([]byte("last"))
		check(t, peer.CloseWrite())
		awaitArrival(t, conn, unix.POLLRDHUP)
		if got, err := io.ReadAll(conn); err != nil || string(got) != "last" {
			t.Errorf("read %q and %v", got, err)
		}

		conn, peer = r.connect(t)
		raw, _ := peer.SyscallConn()
		_ = raw.Control(func(fd uintptr) { _ = unix.Send(int(fd), []byte("before!"), unix.MSG_OOB) })
		_, _ = peer.Write([]byte("after"))
		awaitArrival(t, conn, unix.POLLPRI)
		wantRead(t, conn, "beforeafter")
	})
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		conn, peer := r.connect(t)
		socket.ResetOnClose(conn)
		check(t, conn.Close())
		_, err := peer.Read(make([]byte, 1))
		wantError(t, err, syscall.ECONNRESET)
		wantError(t, conn.Close(), net.ErrClosed)
		wantError(t, conn.CloseWrite(), net.ErrClosed)
		if !socket.IsClosed(conn) {
			t.Error("IsClosed is false")
		}

		conn, peer = r.connect(t)
		check(t, socket.Resetter{Conn: peer}.Close())
		_, err = conn.Read(make([]byte, 1))
		wantError(t, err, syscall.ECONNRESET)
		_, err = conn.Write([]byte("x"))
		wantError(t, err, syscall.EPIPE)
	})
}

func TestWhenReadable(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		f := func(cause func(*Conn, *net.TCPConn), want error) {
			t.Helper()
			conn, peer := r.connect(t)
			resumed := make(chan struct{})
			conn.WhenReadable(func() { close(resumed) })
			check(t, conn.SetReadDeadline(time.Now().Add(time.Hour)))
			select {
			case <-resumed:
				t.Fatal("it was resumed without a cause")
			default:
			}
			cause(conn, peer)
			<-resumed
			_, err := conn.Read(make([]byte, 1))
			wantError(t, err, want)
		}
		f(func(_ *Conn, peer *net.TCPConn) { _, _ = peer.Write([]byte("x")) }, nil)
		f(func(_ *Conn, peer *net.TCPConn) { _ = peer.Close() }, io.EOF)
		f(func(conn *Conn, _ *net.TCPConn) { _ = conn.Close() }, net.ErrClosed)
		f(func(conn *Conn, _ *net.TCPConn) { _ = conn.SetReadDeadline(time.Now().Add(time.Millisecond)) }, os.ErrDeadlineExceeded)
	})
}

// The body is longer than the sockets' buffers, so both ends of the pipe must wait.
func TestSplice(t *testing.T) {
	inBothWays(t, func(t *testing.T, r rig) {
		from, sender := r.connect(t)
		to, receiver := r.connect(t)
		body := make([]byte, 24<<20)
		_, _ = rand.NewChaCha8([32]byte{}).Read(body)
		pipes := socket.NewPipePool()
		defer pipes.Close()
		pipe := pipes.Get()
		defer pipes.Put(pipe)
		var all sync.WaitGroup
		all.Go(func() { _, _ = sender.Write(body); _ = sender.Close() })
		all.Go(func() {
			defer func() { _ = to.Close() }()
			for {
				n, err := pipe.Fill(from, 1<<20)
				if err != nil || pipe.Drain(to, n) != nil {
					return
				}
			}
		})
		got, err := io.ReadAll(receiver)
		all.Wait()
		if err != nil || !bytes.Equal(got, body) {
			t.Errorf("got %d of %d bytes: %v", len(got), len(body), err)
		}
	})
}
