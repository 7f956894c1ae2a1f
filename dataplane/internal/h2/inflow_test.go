package h2

import (
	"io"
	"strconv"
	"testing"
	"testing/synctest"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/internal/http/upstream"
)

// TestReceiveWindows checks that a client cannot make the server buffer more than a stream's window.
func TestReceiveWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, streams := handOver(t)
		c := connect(t, serve)
		c.head(1, false, put, []string{"content-length", "1000000"})
		c.data(1, windowStream)
		c.expect()
		_, _ = io.CopyN(io.Discard, <-streams, 100)
		c.expect("PING", "WINDOW_UPDATE 1 48") // the rest is the head
		c.data(1, 49)
		c.expect("RST_STREAM 1 FLOW_CONTROL_ERROR")
	})
}

// TestConnectionWindowReturns checks that the connection gets its window back, although the bytes stay unread.
func TestConnectionWindowReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, streams := handOver(t)
		c := connect(t, serve)
		c.head(1, false, put)
		server := (<-streams).conn
		server.mu.Lock()
		server.arrived = windowConnection/2 - 1
		server.mu.Unlock()
		c.data(1, 1)
		c.expect("WINDOW_UPDATE 0 " + strconv.Itoa(windowConnection/2))
	})
}

// uploader is a client far away, which keeps to the windows. It learns of the server's frames only between its round trips.
type uploader struct {
	*client
	windows map[uint32]int
	arrived chan func()
}

func newUploader(t *testing.T, budget *upstream.Budget, serve func(*Stream)) *uploader {
	config := testConfig()
	config.Budget = budget
	u := &uploader{client: startWith(t.Context(), t, config, serve), windows: map[uint32]int{0: windowInitial}, arrived: make(chan func(), 4096)}
	go u.listen(func(frame http2.Frame) {
		switch frame := frame.(type) {
		case *http2.WindowUpdateFrame:
			id, increment := frame.StreamID, int(frame.Increment)
			u.arrived <- func() { u.windows[id] += increment }
		case *http2.PingFrame:
			data := frame.Data
			u.arrived <- func() { _ = u.WritePing(true, data) }
		}
	})
	u.greet()
	return u
}

func (u *uploader) begin(id uint32, fields ...string) {
	u.head(id, false, put, fields)
	u.windows[id] = windowStream
}

// trip sends as much of each stream as the windows allow, up to a limit, and returns how much that was for the last one.
func (u *uploader) trip(limit int, ids ...uint32) (size int) {
	synctest.Wait()
	for range len(u.arrived) {
		(<-u.arrived)()
	}
	for _, id := range ids {
		size = min(limit, u.windows[0], u.windows[id])
		u.windows[0] -= size
		u.windows[id] -= size
		u.data(id, size)
	}
	synctest.Wait()
	return size
}

func readAll(s *Stream) { _, _ = io.Copy(io.Discard, s) }

// TestWindowFollowsDelivery checks that a window soon lets a fast client send at its rate, and shrinks when the client slows down.
func TestWindowFollowsDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := newBudget(t, testBudget)
		u := newUploader(t, budget, readAll)
		u.begin(1, "content-length", "1000000000")
		f := func(rate, tripsToAdapt int) {
			t.Helper()
			for range tripsToAdapt {
				u.trip(rate, 1)
			}
			for range 3 {
				if sent, reserved := u.trip(rate, 1), budget.Reserved(); sent != rate || reserved > int64(2*tripsPerWindow*rate) {
					t.Errorf("the client can send %d of %d bytes, and %d are reserved", sent, rate, reserved)
				}
			}
		}
		f(2<<20, 2)
		f(256<<10, 100)
		f(1<<20, 3)
		_ = u.WriteData(1, true, nil)
		if synctest.Wait(); budget.Reserved() != 0 {
			t.Errorf("%d bytes are reserved after the end of the body", budget.Reserved())
		}
	})
}

// TestSmallMessages checks that a stream which sends little at a time takes nothing from the budget, however long it is.
func TestSmallMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := newBudget(t, testBudget)
		u := newUploader(t, budget, readAll)
		u.begin(1)
		for range 100 {
			if sent := u.trip(4<<10, 1); sent != 4<<10 || budget.Reserved() > 0 {
				t.Fatalf("the client can send %d bytes, and %d are reserved", sent, budget.Reserved())
			}
		}
	})
}

// TestWindowLimits checks that a window grows neither beyond its limit, nor its share of the budget, nor the rest of the body.
func TestWindowLimits(t *testing.T) {
	f := func(budget, unread int64, want int) {
		t.Helper()
		flow := newInflow(upstream.NewBudget(budget), true)
		flow.measure(1<<20, 1)
		flow.take(windowStream)
		if got := int(flow.free(windowStream, unread)); got != want || flow.budget.Reserved() != int64(want-windowStream) {
			t.Errorf("the window is %d, want %d; %d bytes are reserved", got, want, flow.budget.Reserved())
		}
	}
	f(1<<30, 1<<30, windowStreamMax)
	f(budgetShare<<20, 1<<30, windowStream+1<<20)
	f(0, 1<<30, windowStream)
	f(1<<30, 100_000, 100_000)
	f(1<<30, 1, windowStream)
}

// TestStalledUploads checks that uploads which are no longer read stay within the budget, and leave room for the last stream of
// each connection.
func TestStalledUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, last = 1 << 20, 2*streamsMax - 1
		budget := newBudget(t, limit)
		serve := func(s *Stream) {
			if s.id == last {
				readAll(s)
				return
			}
			_, _ = io.CopyN(io.Discard, s, 2*windowStream)
			<-t.Context().Done()
		}
		var stalled []uint32
		for id := uint32(1); id < last; id += 2 {
			stalled = append(stalled, id)
		}
		for range 2 {
			u := newUploader(t, budget, serve)
			for _, id := range append(stalled, last) {
				u.begin(id)
			}
			for range 5 {
				u.trip(windowMax, stalled...)
			}
			if sent := u.trip(windowMax, stalled...); sent > 0 || budget.Left() > limit/budgetShare || budget.Reserved() > limit {
				t.Errorf("a stalled upload sends %d bytes, and %d are reserved", sent, budget.Reserved())
			}
			for range 3 {
				if sent := u.trip(windowStream/2, last); sent != windowStream/2 {
					t.Errorf("the last stream sends %d bytes", sent)
				}
			}
		}
	})
}
