package peer

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// countingHandler counts frames, and measures how long those of kindTimed took.
type countingHandler struct {
	connected chan Hello
	received  atomic.Int64
	expected  atomic.Int64
	inFlight  chan struct{} // holds one for each frame in flight; nil: they are not limited
	done      chan struct{} // receives one after the last expected frame
	delays    []time.Duration
}

func newCountingHandler() *countingHandler {
	return &countingHandler{connected: make(chan Hello, 1), done: make(chan struct{}, 1)}
}

func (h *countingHandler) Connected(from Hello) { h.connected <- from }
func (h *countingHandler) Disconnected(Hello)   {}

// kindTimed is a frame whose body is the time at which it was sent.
const kindTimed = 2

func (h *countingHandler) Receive(_ Hello, kind uint8, body []byte) {
	if kind == kindTimed {
		h.delays = append(h.delays, time.Duration(time.Now().UnixNano()-int64(binary.BigEndian.Uint64(body))))
	}
	if h.inFlight != nil {
		<-h.inFlight
	}
	if h.received.Add(1) == h.expected.Load() {
		h.done <- struct{}{}
	}
}

// connectTo returns a node that is connected to node b, which has the given handler.
func connectTo(b *testing.B, handler *countingHandler) *Manager {
	own := newCountingHandler()
	from, _ := openOverTCP(b, own, handler)
	<-own.connected
	<-handler.connected
	return from
}

// inFlightMax is how many frames are in flight at most, as with updates of a few hundred slots.
const inFlightMax = 1024

func BenchmarkSmallFrames(b *testing.B) {
	handler := newCountingHandler()
	handler.inFlight = make(chan struct{}, inFlightMax)
	from := connectTo(b, handler)
	body := make([]byte, 150)
	handler.expected.Store(int64(b.N))
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		handler.inFlight <- struct{}{}
		if err := from.Send("b", 1, body); err != nil {
			b.Fatal(err)
		}
	}
	<-handler.done
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "frames/s")
}

// BenchmarkBulkBesideUrgent sends bulk frames from several goroutines, and an urgent frame every millisecond. It reports how
// long the urgent ones took.
func BenchmarkBulkBesideUrgent(b *testing.B) {
	handler := newCountingHandler()
	from := connectTo(b, handler)
	b.SetBytes(BulkMax)
	b.SetParallelism(2)
	stop, stopped := make(chan struct{}), make(chan struct{})
	var urgent int64
	go func() {
		defer close(stopped)
		for tick := time.NewTicker(time.Millisecond); ; urgent++ {
			select {
			case <-stop:
				return
			case <-tick.C:
				_ = from.Send("b", kindTimed, binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano())))
			}
		}
	}()
	b.ResetTimer()
	b.RunParallel(func(p *testing.PB) {
		body := make([]byte, BulkMax)
		for p.Next() {
			if err := from.SendBulk(b.Context(), "b", 1, body); err != nil {
				b.Error(err)
			}
		}
	})
	b.StopTimer()
	close(stop)
	<-stopped
	handler.expected.Store(urgent + int64(b.N) + 1)
	_ = from.Send("b", 1, nil)
	<-handler.done
	reportDelays(b, handler.delays)
}

func reportDelays(b *testing.B, delays []time.Duration) {
	if len(delays) == 0 {
		return
	}
	slices.Sort(delays)
	b.ReportMetric(float64(delays[len(delays)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(delays[len(delays)*99/100].Microseconds()), "p99-µs")
}
