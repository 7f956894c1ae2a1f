package h2

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// TestFloods checks that each kind of frame that serves no request ends the connection, though the client reads the replies.
func TestFloods(t *testing.T) {
	f := func(name string, send func(c *client, i uint32)) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				serve, _ := handOver(t)
				c := connect(t, serve)
				c.head(1, false, put)
				for i := range uint32(floodMax + 1) {
					send(c, i)
				}
				c.expectEnd(http2.ErrCodeEnhanceYourCalm)
			})
		})
	}
	f("pings", func(c *client, _ uint32) { _ = c.WritePing(false, [8]byte{}) })
	f("settings", func(c *client, _ uint32) { _ = c.WriteSettings() })
	f("empty data", func(c *client, _ uint32) { _ = c.WriteData(1, false, nil) })
	f("padding", func(c *client, _ uint32) { _ = c.WriteDataPadded(1, false, nil, make([]byte, 200)) })
	f("priorities", func(c *client, i uint32) { _ = c.WritePriority(i+1, http2.PriorityParam{}) })
	f("window updates", func(c *client, _ uint32) { _ = c.WriteWindowUpdate(1, 1) })
	f("resets of one stream", func(c *client, _ uint32) { _ = c.WriteRSTStream(1, http2.ErrCodeCancel) })
	f("unknown frames", func(c *client, _ uint32) { _ = c.WriteRawFrame(200, 0, 0, nil) })
	f("malformed requests", func(c *client, i uint32) { c.head(3+2*i, true, get[:2]) })
	f("empty continuations", func(c *client, i uint32) {
		if i == 0 {
			_ = c.WriteHeaders(http2.HeadersFrameParam{StreamID: 3, BlockFragment: c.encode(get)})
		}
		_ = c.WriteContinuation(3, false, nil)
	})
}

// TestNoFlood checks that a client keeps its connection if it sends as many frames over time, or along with requests.
func TestNoFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, respondWith(okResponse))
		id := uint32(1)
		for ; id < floodMax/5; id += 2 {
			c.head(id, true, get)
			c.expectOK(id)
			for range floodCredit {
				_ = c.WriteWindowUpdate(0, 1)
			}
		}
		for range 3 * floodMax {
			_ = c.WriteWindowUpdate(0, 1)
			time.Sleep(floodPeriod / floodMax * 3 / 2)
		}
		c.head(id, true, get)
		c.expectOK(id)
	})
}

// TestLateWindowUpdates checks that a client may buffer a long response, and return its window in small steps afterwards, as Go's does.
func TestLateWindowUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, step = 4 << 20, 512
		c := connect(t, respondWith(responseOf(size)), initialWindow(size))
		_ = c.WriteWindowUpdate(0, size)
		c.head(1, true, get)
		c.take()
		for range 2 * size / step {
			_ = c.WriteWindowUpdate(0, step/2)
		}
		c.expect()
	})
}

// TestResets checks that streams which the server or the client resets do not raise the number of requests that are served at a
// time, and that a flood of them ends the connection.
func TestResets(t *testing.T) {
	f := func(reset func(c *client, id uint32)) {
		synctest.Test(t, func(t *testing.T) {
			var served atomic.Int32
			release := make(chan struct{})
			c := connect(t, func(*Stream) { served.Add(1); <-release })
			for i := range uint32(streamsMax + waitingPerStream*streamsMax + 1) {
				c.head(1+2*i, true, get)
				reset(c, 1+2*i)
			}
			c.expectEnd(http2.ErrCodeEnhanceYourCalm)
			if c.hasEnded() {
				t.Error("Serve has returned before its requests")
			}
			close(release)
			if !c.hasEnded() || served.Load() != streamsMax {
				t.Errorf("%d requests were served; Serve has returned: %v", served.Load(), c.hasEnded())
			}
		})
	}
	f(func(c *client, id uint32) { _ = c.WriteRSTStream(id, http2.ErrCodeCancel) })
	f(func(c *client, id uint32) { _ = c.WriteWindowUpdate(id, 0) })
}

// TestStreamsMax checks that a stream over the limit is refused, and that one which replaces a reset stream waits for its end.
func TestStreamsMax(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		c := connect(t, respondAfter(release))
		for i := range uint32(streamsMax + 1) {
			c.head(1+2*i, true, get)
		}
		c.expect("RST_STREAM 201 REFUSED_STREAM")
		_ = c.WriteRSTStream(1, http2.ErrCodeCancel)
		c.head(203, true, get)
		c.expect()
		close(release)
		if got := c.take(); len(got) != 2*streamsMax || !slices.Contains(got, "DATA 203 2 end") {
			t.Errorf("got %q", got)
		}
	})
}

// TestFewStreams checks that a client keeps its connection if it sends many requests before it knows a low limit.
func TestFewStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, streams := handOver(t)
		config := testConfig()
		config.StreamsMax = 2
		c := startWith(t.Context(), t, config, serve)
		go c.listen(func(http2.Frame) {})
		c.greet()
		for i := range uint32(streamsAssumed) {
			c.head(1+2*i, false, put)
		}
		if got := c.take(); len(streams) != 2 || !slices.Contains(got, "RST_STREAM 5 REFUSED_STREAM") {
			t.Errorf("%d requests are served; got %q", len(streams), got)
		}
		c.head(5, true, []string{"a", "trailer"})
		c.expect()
	})
}

// TestLargeHeads checks that heads over the limit are not kept, however few bytes encode them, and that the connection survives
// unless they are far over it.
func TestLargeHeads(t *testing.T) {
	long := []string{"x", strings.Repeat("x", 3_000)}
	synctest.Test(t, func(t *testing.T) {
		serve, streams := handOver(t)
		c := connect(t, serve)
		id := uint32(1)
		f := func(want error, fields []string) {
			t.Helper()
			c.head(id, false, put, fields)
			id += 2
			if s := <-streams; s.Fault() != want || want != nil && s.request.pending != nil {
				t.Errorf("%d fields: got %v, want %v", len(fields)/2, s.Fault(), want)
			}
		}
		f(ErrHeadTooLarge, slices.Repeat(long, 2))
		f(ErrHeadTooLarge, slices.Repeat(long, 10_000)) // 30 MB from 10 kB
		f(ErrHeadTooLarge, slices.Repeat([]string{"a", ""}, 10_000))
		f(ErrHeadTooLarge, []string{"trailer", strings.Repeat("a,", 1_000) + "a"})
		f(nil, long)
		c.head(id-2, true, slices.Repeat(long, 3))
		c.expect(fmt.Sprint("RST_STREAM ", id-2, " PROTOCOL_ERROR"))
	})
	f := func(want http2.ErrCode, send func(c *client)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, respondWith(okResponse))
			send(c)
			c.expectEnd(want)
		})
	}
	f(http2.ErrCodeEnhanceYourCalm, func(c *client) { c.head(1, true, get, slices.Repeat(long, 20_000)) })
	f(http2.ErrCodeCompression, func(c *client) { c.head(1, true, get, []string{"x", strings.Repeat("x", 3*testHeadMax)}) })
	f(http2.ErrCodeFrameSize, func(c *client) { _ = c.WriteRawFrame(200, 0, 0, make([]byte, frameMax+1)) })
	f(http2.ErrCodeEnhanceYourCalm, func(c *client) {
		_ = c.WriteSettings(slices.Repeat([]http2.Setting{initialWindow(1)}, settingsMax+1)...)
	})
}

// TestClientNeverReads checks that the queue stays short, and that the connection ends after StreamTimeout.
func TestClientNeverReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server atomic.Pointer[conn]
		respond := respondWith(responseOf(1 << 20))
		c := start(context.Background(), t, func(s *Stream) { server.Store(s.conn); respond(s) })
		c.greet(initialWindow(windowMax))
		_ = c.WriteWindowUpdate(0, 1<<30)
		for i := range uint32(streamsMax) {
			c.head(1+2*i, true, get)
		}
		synctest.Wait()
		server.Load().mu.Lock()
		queued := server.Load().out.queue.frames.Len()
		server.Load().mu.Unlock()
		if queued < queueHigh || queued > queueHigh+2*frameMax {
			t.Errorf("%d bytes are queued", queued)
		}
		time.Sleep(streamTimeout * 9 / 8)
		if !c.hasEnded() {
			t.Error("the connection has not ended")
		}
	})
}

// TestRepliesNeverRead checks that replies do not pile up, also if a body pays for the frames that provoke them.
func TestRepliesNeverRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, _ := handOver(t)
		c := start(t.Context(), t, serve)
		c.greet()
		c.head(1, false, put)
		for range 2 * controlsMax { // the write that never ends may have taken some
			c.data(1, 1)
			_ = c.WritePing(false, [8]byte{})
		}
		time.Sleep(goAwayTimeout)
		synctest.Wait()
		if err := c.WritePing(false, [8]byte{}); err == nil {
			t.Error("the connection is open")
		}
	})
}

// TestWindowNeverOpens checks that a response is reset at its deadline, also if the window opens by a byte at a time, and that it
// does not hold up others.
func TestWindowNeverOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, respondWith(responseOf(9)), initialWindow(0))
		c.head(1, true, get)
		c.expect("HEADERS 1 :status=200 content-length=9")
		c.head(3, true, get)
		_ = c.WriteWindowUpdate(3, 9)
		c.expect("HEADERS 3 :status=200 content-length=9", "DATA 3 9 end")
		time.Sleep(streamTimeout - time.Second)
		_ = c.WriteWindowUpdate(1, 1)
		c.expect("DATA 1 1")
		time.Sleep(time.Second)
		c.expect("RST_STREAM 1 INTERNAL_ERROR")
	})
}
