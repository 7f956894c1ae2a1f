package h2

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/internal/http/upstream"
)

// Config of a connection. All fields must be set.
type Config struct {
	// HeadMax bounds the head of a request, in bytes of HTTP/1.1.
	HeadMax int
	// HeadTimeout is how long a client may take to send its preface, a head or trailers.
	HeadTimeout time.Duration
	// StreamsMax is how many streams may be open, and how many are served at a time. A stream that the client has reset is no longer
	// open, but it is served until its request has ended.
	StreamsMax int
	// Budget limits by how many bytes the windows of all streams grow. Connections share it.
	Budget *upstream.Budget
	// IdleTimeout is how long a connection may be without a request.
	IdleTimeout time.Duration
	// StreamTimeout is how long a client may take to accept one write to its connection.
	StreamTimeout time.Duration
	// Workers serve the streams. Connections share them.
	Workers *Workers
	Logger  *slog.Logger
}

// conn is a client's connection.
type conn struct {
	socket net.Conn
	config Config
	serve  func(*Stream)
	isLate bool           // the server was draining when the connection began
	tasks  sync.WaitGroup // streams that are served, the writer, and calls for Stream.OnCancel

	mu          sync.Mutex
	phase       phase
	timer       *time.Timer // ends the phase
	timerAt     time.Time
	idleSince   time.Time // when the last open stream was closed, or undelivered has changed
	undelivered int       // bytes in the kernel at the last check

	streams map[uint32]*Stream // the open ones
	lastID  uint32             // of the last stream that the client has begun before the final GOAWAY
	resets  []uint32           // the last streams that the server has reset
	served  int                // streams that have a worker
	waiting []*Stream          // streams that wait for one

	arrived int // bytes of bodies that are not returned to the connection's window yet
	trip    roundTrip
	flood   floodMeter
	out     output
}

// Serve serves a connection whose client speaks HTTP/2, and closes it. It calls serve for each request, in a separate
// goroutine, at most StreamsMax at a time. The stream ends when serve returns. Serve returns after all these calls.
//
// When open ends, the client is told to send no more requests (GOAWAY), and the connection ends with its last one. A client that
// connects later is told so after its first request.
//
// The proxy converts each request to HTTP/1.1. These things differ for a client:
//
//   - Responses take turns, and priorities are ignored.
//   - Fields are sorted by name. Only trailers that Trailer has announced are forwarded.
//   - A request gets 400 if Host differs from :authority, Content-Length differs from the body, :path has white space, or a field belongs
//     to an HTTP/1.1 connection.
//   - A truncated response ends in RST_STREAM, as does a request with malformed frames, pseudo-headers or field names.
//   - A head that takes too long gets no 408. The proxy sends GOAWAY, and completes the earlier requests.
//   - A flood ends the connection with ENHANCE_YOUR_CALM: 10,000 replies that the client does not read, 10,000 frames in 10 s that serve
//     no request, such as pings, settings and empty frames, or too many reset requests that wait for earlier ones to end. These may be
//     four times as many as StreamsMax, and at least 400.
//   - A proxy that stops sends GOAWAY twice, and serves the requests that cross the first one.
//   - WebSockets (RFC 8441) are not supported.
func Serve(open context.Context, socket net.Conn, config Config, serve func(*Stream)) {
	c := &conn{
		socket: socket, config: config, serve: serve, isLate: open.Err() != nil,
		streams: make(map[uint32]*Stream), flood: floodMeter{since: time.Now()},
	}
	c.out.init(c)
	c.greet()
	err := newReader(c).run(open)
	if code, ok := errors.AsType[http2.ConnectionError](err); ok {
		config.Logger.Debug("client broke the rules of HTTP/2", "client", socket.RemoteAddr(), "error", err)
		c.fail(http2.ErrCode(code))
		_, _ = io.Copy(io.Discard, socket) // unread data would make the kernel reset the connection, and the GOAWAY could be lost
	}
	c.close()
}

// greet sends the server's settings.
func (c *conn) greet() {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.out.control().WriteSettings(
		http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: uint32(c.config.StreamsMax)},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: uint32(headSlack * c.config.HeadMax)},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: windowStream},
		http2.Setting{ID: http2.SettingNoRFC7540Priorities, Val: 1},
	)
	c.out.updateWindow(0, windowConnection-windowInitial)
	c.out.flush()
	c.enter(awaitingPreface, c.config.HeadTimeout)
}

// close cancels the streams, closes the connection, and waits for its tasks.
func (c *conn) close() {
	c.mu.Lock()
	c.phase = closed
	c.timer.Stop()
	c.cancelStreams()
	c.mu.Unlock()
	_ = c.socket.Close()
	c.tasks.Wait()
}

// start has a worker run a task, which must call c.tasks.Done.
func (c *conn) start(t task) {
	c.tasks.Add(1)
	c.config.Workers.run(t)
}
