package peer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// If more urgent frames are queued than QueueMax allows, the connection ends. The next one works.
func TestFullQueueEndsConnection(t *testing.T) {
	change := func(c *Config) { c.QueueMax = 1 << 20 }
	withPair(t, change, func(t *testing.T, p *pair) {
		if err := p.a.Send("b", 1, []byte("block")); err != nil {
			t.Fatal(err)
		}
		body := []byte(strings.Repeat("x", 1000))
		var sent int
		for p.a.Send("b", 2, body) == nil {
			sent++
		}
		queuedMax := (1 << 20) / (len(body) + frameCost)
		if buffered := 1 + readBuffer/len(body); sent < queuedMax-10 || sent > queuedMax+buffered {
			t.Errorf("%d frames were queued, want about %d", sent, queuedMax)
		}
		close(p.handlerB.release)
		synctest.Wait()
		if err := p.a.Send("b", 3, nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("Send after the queue was full: %v", err)
		}
		time.Sleep(redialMax)
		if err := p.a.Send("b", 4, nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		calls := p.handlerB.take()
		if last := calls[len(calls)-3:]; !slices.Equal(last, []string{"disconnected a", "connected a", "a 4 "}) {
			t.Errorf("the handler's last calls are %q", last)
		}
	})
}

// SendBulk waits for a slow receiver. An urgent frame is sent after the bulk frame that is being written.
func TestSendBulkWaitsForReceiver(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.a.SendBulk(t.Context(), "b", 1, []byte("block")); err != nil {
			t.Fatal(err)
		}
		outcome := make(chan error, 2)
		body := make([]byte, BulkMax)
		go func() { outcome <- p.a.SendBulk(t.Context(), "b", 2, body) }() // is being written
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := p.a.SendBulk(ctx, "b", 3, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a second SendBulk: %v", err)
		}
		select {
		case err := <-outcome:
			t.Fatalf("returned %v before it was written", err)
		default:
		}
		if err := p.a.Send("b", 4, []byte("urgent")); err != nil {
			t.Fatal(err)
		}
		close(p.handlerB.release)
		if err := <-outcome; err != nil {
			t.Error(err)
		}
		synctest.Wait()
		p.handlerB.expect(t, "a 1 block", "a 2 "+string(body), "a 4 urgent")
	})
}

// A connection ends if its receiver reads nothing for WriteTimeout.
func TestWriteTimeoutEndsConnection(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.a.Send("b", 1, []byte("block")); err != nil {
			t.Fatal(err)
		}
		err := p.a.SendBulk(t.Context(), "b", 2, make([]byte, BulkMax))
		if err == nil {
			err = p.a.SendBulk(t.Context(), "b", 2, make([]byte, BulkMax))
		}
		if !errors.Is(err, ErrNotConnected) {
			t.Errorf("SendBulk: %v", err)
		}
		synctest.Wait()
		p.handlerA.expect(t, "disconnected b")
		close(p.handlerB.release)
	})
}

// A connection ends at the first frame that violates the protocol, and the handler does not receive that frame.
func TestMalformedFrameEndsConnection(t *testing.T) {
	f := func(name string, data []byte) {
		t.Helper()
		withPair(t, nil, func(t *testing.T, p *pair) {
			p.closeA(t)
			conn := p.connectToB(t, testHello("a"))
			synctest.Wait()
			p.handlerB.expect(t, "connected a")
			_, _ = conn.Write(data)
			synctest.Wait()
			if calls := p.handlerB.take(); !slices.Equal(calls, []string{"disconnected a"}) {
				t.Errorf("%s: calls of the handler: %q", name, calls)
			}
		})
	}
	valid := encode(frame{kind: 1, lane: laneUrgent, body: []byte("body")})
	f("an HTTP request", []byte("GET / HTTP/1.1\r\n\r\n"))
	f("wrong checksum", append(valid[:len(valid)-1:len(valid)-1], 'X'))
	f("unknown lane", encode(frame{kind: 1, lane: 4}))
	f("a piece without data", encode(frame{kind: 1, lane: lanePiece, body: make([]byte, pieceHead)}))
	f("pieces of more than a frame", encode(frame{kind: 1, lane: lanePiece, body: []byte{0xff, 0, 0, 0, 1}}))
	piece := func(kind uint8, rest byte) []byte {
		return encode(frame{kind: kind, lane: lanePiece, body: []byte{0, 0, 0, rest, 1}})
	}
	f("a piece is missing", append(piece(1, 3), piece(1, 1)...))
	f("a piece of another kind", append(piece(1, 1), piece(2, 0)...))
	f("a second greeting", encode(frame{kind: kindGreeting, lane: laneOwn}))
	f("too long", []byte{0xff, 0xff, 0xff, 0xff, 1, laneUrgent, 0, 0, 0, 0})
	f("too long for its lane", encode(frame{kind: 1, lane: laneBulk, body: make([]byte, BulkMax+1)})[:headSize])
}

// A closed manager accepts no connections, opens none and sends nothing.
func TestClosedManager(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.b.Close(); err != nil {
			t.Fatal(err)
		}
		p.handlerB.expect(t, "disconnected a")
		here, there := net.Pipe()
		p.b.Accept(there, "")
		if _, err := here.Write([]byte("x")); err == nil {
			t.Error("the connection is open")
		}
		p.b.Follow(nodes("c"))
		if err := p.b.Send("a", 1, nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("Send: %v", err)
		}
	})
}

// At most greetingsMax accepted connections exchange greetings at a time, each for at most DialTimeout.
func TestGreetingsAreLimited(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		var open []net.Conn
		for range greetingsMax + 1 {
			here, there := net.Pipe()
			p.b.Accept(there, "")
			open = append(open, here)
		}
		if _, err := open[greetingsMax].Read(make([]byte, 1)); err == nil {
			t.Errorf("%d connections were accepted", len(open))
		}
		time.Sleep(DialTimeoutDefault + time.Millisecond)
		if _, err := open[0].Write([]byte("x")); err == nil {
			t.Error("a connection without a greeting is still open")
		}
		p.connectToB(t, testHello("a"))
	})
}

// gapDetector is a Handler that checks that the numbers it receives on one connection have no gap.
type gapDetector struct {
	t         *testing.T
	connected bool
	next      int // -1: any
	received  int
}

func (g *gapDetector) Connected(Hello) {
	if g.connected {
		g.t.Error("Connected was called twice")
	}
	g.connected, g.next = true, -1
}

func (g *gapDetector) Disconnected(Hello) {
	if !g.connected {
		g.t.Error("Disconnected was called without a connection")
	}
	g.connected = false
}

func (g *gapDetector) Receive(_ Hello, _ uint8, body []byte) {
	var number int
	_, _ = fmt.Sscanf(string(body), "%d", &number)
	if !g.connected || g.next >= 0 && number != g.next {
		g.t.Errorf("received %d, want %d; connected: %v", number, g.next, g.connected)
	}
	g.next = number + 1
	g.received++
}

// Connections break at random, from either side. Frames are lost only at the end of a connection, never between two frames of
// the same one.
func TestNoGapWithinConnection(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := &memoryNetwork{managers: map[string]*Manager{}}
		handler := &gapDetector{t: t}
		smallQueue := func(c *Config) { c.QueueMax = 2000 }
		a, b := n.open("a", &recorder{}, smallQueue), n.open("b", handler, smallQueue)
		a.Follow(nodes("b"))
		for number := range 20000 {
			_ = a.Send("b", 1, fmt.Appendf(nil, "%d", number)) // a refused frame uses up its number too
			switch random.IntN(400) {
			case 0:
				b.Follow(nil)
				b.Follow(nodes("a"))
			case 1:
				a.Follow(nodes("old-b"))
			case 2:
				a.Follow(nodes("b"))
			case 3, 4:
				time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
			case 5, 6, 7, 8, 9, 10, 11, 12:
				synctest.Wait()
			}
		}
		_, _ = a.Close(), b.Close()
		if handler.connected || handler.received == 0 {
			t.Errorf("after Close: connected: %v, %d frames received", handler.connected, handler.received)
		}
	})
}
