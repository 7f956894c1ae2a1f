package tunnel

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/xtaci/smux"
)

const latency = 40 * time.Millisecond // in each direction

// simulate runs a test with the clock of synctest. smux keeps channels in a sync.Pool, and none may enter or leave the test.
func simulate(t *testing.T, test func(*testing.T)) {
	emptyPools := func() {
		runtime.GC()
		runtime.GC()
	}
	emptyPools()
	defer emptyPools()
	synctest.Test(t, test)
}

// line is a network with large buffers, and the servers behind it. It needs the clock of synctest.
type line struct {
	rate     int          // bytes a second
	stallEnd atomic.Int64 // in Unix nanoseconds
	carried  atomic.Int64 // bytes that were written to the line as an io.Writer
	running  sync.WaitGroup
}

func (l *line) connect(t *testing.T) *Client {
	here, near := net.Pipe()
	far, there := net.Pipe()
	l.running.Go(func() { l.carry(far, near) })
	l.running.Go(func() { l.carry(near, far) })
	l.running.Go(func() { _ = serve(there, l) })
	client, err := NewClient(here)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); l.running.Wait() })
	return client
}

func (l *line) carry(to, from net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 10_000)
	defer close(packets)
	l.running.Go(func() {
		defer to.Close()
		for p := range packets {
			time.Sleep(time.Until(p.due))
			time.Sleep(time.Until(time.Unix(0, l.stallEnd.Load())))
			_, _ = to.Write(p.data)
		}
	})
	buffer, free := make([]byte, 64<<10), time.Now()
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		busy := max(0, time.Until(free)) + time.Duration(n)*time.Second/time.Duration(l.rate)
		free = time.Now().Add(busy)
		packets <- packet{bytes.Clone(buffer[:n]), free.Add(latency)}
	}
}

func (l *line) Read(data []byte) (int, error) { return len(data), nil }

func (l *line) Write(data []byte) (int, error) {
	l.carried.Add(int64(len(data)))
	return len(data), nil
}

func (l *line) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	conn, server := net.Pipe()
	switch address {
	case "upload":
		l.copy(l, server)
	case "download":
		l.copy(server, l)
	case "echo":
		l.copy(server, server)
	}
	return conn, nil
}

func (l *line) copy(to io.Writer, from io.Reader) { l.running.Go(func() { _, _ = io.Copy(to, from) }) }

func dial(t *testing.T, client *Client, address string) net.Conn {
	t.Helper()
	conn, err := client.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func echo(t *testing.T, conn net.Conn) {
	t.Helper()
	_, _ = io.WriteString(conn, "hello\n")
	if got, err := readLine(conn); got != "hello" {
		t.Fatalf("got %q, %v", got, err)
	}
}

func TestTransfersFillTheLineAndLetRequestsPass(t *testing.T) {
	f := func(direction string, rate int) {
		simulate(t, func(t *testing.T) {
			l := &line{rate: rate}
			client := l.connect(t)
			echo(t, dial(t, client, "echo")) // like a TLS handshake, during which both ends measure the idle line
			for range 16 {
				if conn := dial(t, client, direction); direction == "upload" {
					l.copy(conn, l)
				} else {
					l.copy(l, conn)
				}
			}
			begun, before := time.Now(), l.carried.Load()
			conn := dial(t, client, "echo")
			echo(t, conn)
			echo(t, conn)
			took := time.Since(begun)
			used := float64(l.carried.Load()-before) / took.Seconds() / float64(rate)
			if took > 1500*time.Millisecond || used < 0.8 {
				t.Errorf("%s at %d bytes a second: three round trips take %v, and %.2f of the line is used", direction, rate, took, used)
			}
		})
	}
	for _, rate := range []int{125_000, 375_000, 20_000_000} {
		f("upload", rate)
		f("download", rate)
	}
}

func TestConnectionsOutlastAStall(t *testing.T) {
	simulate(t, func(t *testing.T) {
		l := &line{rate: 375_000}
		client := l.connect(t)
		shell, upload := dial(t, client, "echo"), dial(t, client, "upload")
		l.stallEnd.Store(time.Now().Add(5 * time.Minute).UnixNano())
		content := make([]byte, 1<<20)
		_ = upload.SetWriteDeadline(time.Now().Add(time.Second))
		if _, err := upload.Write(content); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a write with a deadline: %v", err)
		}
		echo(t, shell)
		_ = upload.SetDeadline(time.Time{})
		if _, err := upload.Write(content); err != nil {
			t.Errorf("after the stall: %v", err)
		}
	})
}

func TestClientOfAnEarlierVersionGetsNoMarks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var l line
		defer l.running.Wait()
		here, there := net.Pipe()
		l.running.Go(func() { _ = serve(there, &l) })
		session, err := smux.Client(here, config())
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()
		stream, err := session.OpenStream()
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.SetDeadline(time.Now().Add(time.Minute))
		_, _ = io.WriteString(stream, "download\n")
		if _, err := io.CopyN(io.Discard, stream, 2*windowMax); err != nil || session.NumStreams() != 1 {
			t.Errorf("%d streams, %v", session.NumStreams(), err)
		}
	})
}
