package peer

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var _ Network = (*Manager)(nil)

// Urgent frames arrive in order in both directions, and a bulk frame arrives too.
func TestFramesArriveInOrder(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		for i := range 500 {
			if err := errors.Join(p.a.Send("b", 7, fmt.Appendf(nil, "%d", i)), p.b.Send("a", 8, fmt.Appendf(nil, "%d", i))); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.a.SendBulk(t.Context(), "b", 9, []byte("bulk")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		atB, atA := p.handlerB.take(), p.handlerA.take()
		if i := slices.Index(atB, "a 9 bulk"); i < 0 {
			t.Fatal("the bulk frame did not arrive")
		} else {
			atB = slices.Delete(atB, i, i+1)
		}
		for i := range 500 {
			if atB[i] != fmt.Sprintf("a 7 %d", i) || atA[i] != fmt.Sprintf("b 8 %d", i) {
				t.Fatalf("frame %d: %s, %s", i, atB[i], atA[i])
			}
		}
	})
}

// Peer returns the greeting of a connected node. Nothing can be sent to a node that is not connected.
func TestPeer(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if hello, connected := p.b.Peer("a"); !connected || hello != testHello("a") {
			t.Errorf("a: %+v, connected: %v", hello, connected)
		}
		if _, connected := p.b.Peer("c"); connected {
			t.Error("c is connected")
		}
		if err := p.b.Send("c", 1, nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("Send to c: %v", err)
		}
		if err := p.b.SendBulk(t.Context(), "c", 1, nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("SendBulk to c: %v", err)
		}
	})
}

// A frame that is too large is refused, and the connection stays.
func TestTooLargeFrames(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.a.Send("b", 1, make([]byte, FrameMax+1)); err == nil || errors.Is(err, ErrNotConnected) {
			t.Errorf("Send: %v", err)
		}
		if err := p.a.SendBulk(t.Context(), "b", 1, make([]byte, FrameMax+1)); err == nil || errors.Is(err, ErrNotConnected) {
			t.Errorf("SendBulk: %v", err)
		}
		synctest.Wait()
		p.handlerB.expect(t)
	})
}

// Heartbeats keep an idle connection open.
func TestIdleConnectionStaysOpen(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		time.Sleep(time.Minute)
		p.handlerB.expect(t)
		p.handlerA.expect(t)
		stats := p.b.Stats()
		if len(stats) != 1 || !stats[0].Connected || stats[0].FramesIn < 200 || stats[0].BytesIn < 200*headSize || stats[0].Connections != 1 {
			t.Errorf("%+v", stats)
		}
		if since := time.Since(stats[0].LastReceived); since > HeartbeatDefault {
			t.Errorf("nothing was received for %v", since)
		}
	})
}

// Bytes includes nodes that are no longer listed. Stats does not.
func TestBytesOfFormerNodes(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		if err := p.a.Send("b", 1, make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		p.b.Follow(nodes("b"))
		synctest.Wait()
		in, out := p.b.Bytes()
		if stats := p.b.Stats(); len(stats) != 0 || in < 1000 || out >= 1000 {
			t.Errorf("%d in, %d out, %+v", in, out, stats)
		}
	})
}

// Frames from a to b are lost, those from b to a arrive. b closes the connection, and both handlers are called.
func TestSilenceInOneDirectionEndsConnection(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		muted := "b"
		p.mute.Store(&muted)
		time.Sleep(SilenceMaxDefault - HeartbeatDefault - time.Millisecond)
		p.handlerB.expect(t)
		time.Sleep(HeartbeatDefault + 2*time.Millisecond)
		p.handlerB.expect(t, "disconnected a")
		p.handlerA.expect(t, "disconnected b")
		p.mute.Store(nil)
		time.Sleep(redialMax + DialTimeoutDefault)
		p.handlerB.expect(t, "connected a")
		p.handlerA.expect(t, "connected b")
	})
}

// A node that does not answer is dialled about once a second, one that is down not at all, and one that is up again at once.
func TestRedialDelays(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		p.down.Store(true)
		p.a.Follow(nodes("a", "old-b"))
		synctest.Wait()
		p.dials.Store(0)
		time.Sleep(10 * time.Second)
		if dials := p.dials.Load(); dials < 10 || dials > 26 {
			t.Errorf("%d dials in 10 s", dials)
		}
		p.a.Follow([]api.SlotNode{{ID: "b", Address: "b", Status: api.NodeDown}})
		synctest.Wait()
		p.dials.Store(0)
		time.Sleep(10 * time.Second)
		if dials := p.dials.Load(); dials > 0 {
			t.Errorf("%d dials of a node that is down", dials)
		}
		p.down.Store(false)
		p.a.Follow(nodes("b"))
		synctest.Wait()
		p.handlerA.expect(t, "disconnected b", "connected b")
	})
}

// A node is unreached while it is up and accepts no connection. Only the node that dials says so.
func TestUnreached(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		f := func(want int) {
			t.Helper()
			time.Sleep(2 * redialMax)
			synctest.Wait()
			if got, ofB := p.a.Unreached(), p.b.Unreached(); len(got) != want || len(ofB) > 0 {
				t.Errorf("a has not reached %v, and b %v", got, ofB)
			}
		}
		f(0)
		p.down.Store(true)
		p.a.Follow(nodes("a", "old-b"))
		f(1)
		p.a.Follow([]api.SlotNode{{ID: "b", Address: "b", Status: api.NodeDown}})
		f(0)
		p.down.Store(false)
		p.a.Follow(nodes("b"))
		f(0)
	})
}

// A manager connects to the nodes that Follow lists, and to no others.
func TestFollow(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		p.a.Follow(nodes("a", "old-b")) // another address: a connects again
		time.Sleep(redialMin)
		p.handlerB.expect(t, "disconnected a", "connected a")
		p.handlerA.expect(t, "disconnected b", "connected b")

		p.a.Follow([]api.SlotNode{{ID: "b", Address: "old-b", Status: api.NodeDown}}) // the connection stays
		time.Sleep(time.Second)
		p.handlerB.expect(t)

		p.b.Follow(nodes("b")) // b refuses a from now on
		time.Sleep(time.Second)
		p.handlerB.expect(t, "disconnected a")
		p.handlerA.expect(t, "disconnected b")
		p.a.Follow(nodes("b"))
		time.Sleep(time.Second)
		p.handlerB.expect(t)
		if stats := p.b.Stats(); len(stats) != 0 {
			t.Errorf("b has stats of nodes that are not listed: %+v", stats)
		}

		p.b.Follow(nodes("a", "b"))
		time.Sleep(2 * redialMax)
		p.handlerB.expect(t, "connected a")
		p.a.Follow(nil)
		synctest.Wait()
		p.handlerB.expect(t, "disconnected a")
		p.handlerA.expect(t, "connected b", "disconnected b")
	})
}

// A node that is told about another one only after that one has dialled does not refuse it.
func TestDialledBeforeListed(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		dials := p.dials.Load()
		p.b.Follow(nodes("b")) // a dials again
		time.Sleep(DialTimeoutDefault / 4)
		p.handlerB.expect(t, "disconnected a")
		p.b.Follow(nodes("a", "b"))
		synctest.Wait()
		p.handlerB.expect(t, "connected a")
		if dialled := p.dials.Load() - dials; dialled != 1 {
			t.Errorf("a dialled %d times", dialled)
		}
	})
}

// A new connection of a node replaces the previous one.
func TestNewConnectionReplacesPrevious(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		p.closeA(t)
		p.connectToB(t, testHello("a"))
		synctest.Wait()
		p.handlerB.expect(t, "connected a")
		restarted := testHello("a")
		restarted.Nonce = "2"
		conn := p.connectToB(t, restarted)
		synctest.Wait()
		p.handlerB.expect(t, "disconnected a", "connected a")
		if hello, _ := p.b.Peer("a"); hello != restarted {
			t.Errorf("b is connected to %+v", hello)
		}
		_ = conn.Close()
		synctest.Wait()
		p.handlerB.expect(t, "disconnected a")
	})
}

// The handler is still busy with a frame of the replaced connection. It is notified of the new connection only
// after the end of the old one.
func TestNewConnectionWaitsForHandler(t *testing.T) {
	withPair(t, nil, func(t *testing.T, p *pair) {
		p.down.Store(true) // a cannot connect again
		if err := p.a.Send("b", 1, []byte("block")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		for range 3 {
			p.connectToB(t, testHello("a"))
		}
		synctest.Wait()
		p.handlerB.expect(t, "a 1 block")
		if err := p.b.Send("a", 1, nil); !errors.Is(err, ErrNotConnected) {
			t.Errorf("Send on a replaced connection: %v", err)
		}
		close(p.handlerB.release)
		synctest.Wait()
		p.handlerB.expect(t, "disconnected a", "connected a")
	})
}
