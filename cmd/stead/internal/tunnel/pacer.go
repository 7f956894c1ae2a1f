package tunnel

import (
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/xtaci/smux"
)

const (
	// queueDelay is how long data may wait for a slow line. A new connection needs three round trips within one attempt of a client.
	queueDelay = 250 * time.Millisecond

	windowMin      = 32 << 10 // bytes, as are the next three
	windowFirst    = 64 << 10
	windowMax      = 4 << 20
	smallWriteMax  = 4 << 10 // enough for a handshake, a request or a keystroke
	marksPerWindow = 4
)

// pacer limits the bytes that are on their way to the other end. Without it, ssh and the kernel accept megabytes, and each small request
// waits until a slow line has carried them. The pipes keep their order, so the response to a mark confirms all that was sent before it.
type pacer struct {
	session *smux.Session
	turn    chan struct{} // is full while a large write waits for room, so that connections alternate
	marks   sync.WaitGroup

	mu                      sync.Mutex
	window                  int64 // 0 before start: there is no limit
	sent, marked, confirmed int64 // bytes since start
	roundTripMin            time.Duration
	changed                 chan struct{} // is closed and replaced at each confirmation
}

func newPacer(session *smux.Session) *pacer {
	return &pacer{session: session, turn: make(chan struct{}, 1), roundTripMin: math.MaxInt64, changed: make(chan struct{})}
}

// start measures the idle line. The caller knows that the other end responds to marks. Later calls do nothing.
func (p *pacer) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == 0 {
		p.window = windowFirst
		p.markLocked()
	}
}

// close ends the session, and waits for the marks.
func (p *pacer) close() {
	p.mu.Lock()
	_ = p.session.Close()
	p.mu.Unlock()
	p.marks.Wait()
}

// take returns how many of some bytes may be sent now. If none may, the caller waits for changed.
func (p *pacer) take(wanted int, isSmall bool) (size int, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == 0 {
		return wanted, nil
	}
	limit := p.window
	if isSmall {
		limit *= 2
	}
	if p.sent-p.confirmed >= limit {
		return 0, p.changed
	}
	size = min(wanted, int(p.window/marksPerWindow))
	p.sent += int64(size)
	p.markIfDueLocked()
	return size, nil
}

func (p *pacer) markIfDueLocked() {
	if p.sent-p.marked >= p.window/marksPerWindow {
		p.markLocked()
	}
}

func (p *pacer) markLocked() {
	if p.session.IsClosed() {
		return
	}
	p.marked = p.sent
	position, ahead, begun := p.sent, p.sent-p.confirmed, time.Now()
	p.marks.Go(func() {
		if stream, err := p.session.OpenStream(); err == nil {
			defer stream.Close()
			fmt.Fprintln(stream)
			_, _ = readLine(stream) // the end of the stream is a response, too
		}
		p.confirm(position, ahead, time.Since(begun)) // also after a failure, or writes would wait forever
	})
}

// confirm sets the window to what the line carries in an idle round trip plus queueDelay. It at most doubles in one round trip, because
// many lines are fast for a short burst.
func (p *pacer) confirm(position, ahead int64, roundTrip time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confirmed = max(p.confirmed, position)
	p.roundTripMin = min(p.roundTripMin, roundTrip)
	target := p.roundTripMin + queueDelay
	window := ahead * int64(target) / int64(max(roundTrip, target/2))
	if roundTrip <= target {
		window = max(window, p.window) // the connections may have had little to send
	}
	p.window = min(max(window, windowMin), windowMax)
	p.markIfDueLocked()
	close(p.changed)
	p.changed = make(chan struct{})
}

// pacedStream is a connection whose writes wait for a pacer. A write that waits already keeps its deadline.
type pacedStream struct {
	*smux.Stream
	pacer    *pacer
	deadline atomic.Value // a time.Time, for writes
}

func (s *pacedStream) SetDeadline(deadline time.Time) error {
	s.deadline.Store(deadline)
	return s.Stream.SetDeadline(deadline)
}

func (s *pacedStream) SetWriteDeadline(deadline time.Time) error {
	s.deadline.Store(deadline)
	return s.Stream.SetWriteDeadline(deadline)
}

func (s *pacedStream) Write(data []byte) (written int, err error) {
	for written < len(data) {
		size, err := s.awaitRoom(len(data)-written, len(data) <= smallWriteMax)
		if err != nil {
			return written, err
		}
		size, err = s.Stream.Write(data[written : written+size])
		written += size
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (s *pacedStream) awaitRoom(wanted int, isSmall bool) (int, error) {
	var expired <-chan time.Time
	if deadline, _ := s.deadline.Load().(time.Time); !deadline.IsZero() {
		expired = time.After(time.Until(deadline))
	}
	if !isSmall {
		select {
		case s.pacer.turn <- struct{}{}:
			defer func() { <-s.pacer.turn }()
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		case <-s.GetDieCh():
			return 0, io.ErrClosedPipe
		}
	}
	for {
		size, changed := s.pacer.take(wanted, isSmall)
		if size > 0 {
			return size, nil
		}
		select {
		case <-changed:
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		case <-s.GetDieCh():
			return 0, io.ErrClosedPipe
		}
	}
}
