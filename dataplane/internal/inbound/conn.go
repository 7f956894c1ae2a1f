package inbound

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stead-io/stead/dataplane/internal/h2"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/wire"
)

// Faults of a client. Malformed requests are wire.SyntaxErrors.
var (
	// ErrHeadTooLarge means that request line and header fields exceed the limit.
	ErrHeadTooLarge = h2.ErrHeadTooLarge
	// ErrBodyTooLarge means that the request announces a body that exceeds the limit.
	ErrBodyTooLarge = errors.New("the body announced is longer than the limit")
	// ErrTruncated means that the client closed the connection, or it broke, in the middle of a request.
	ErrTruncated = errors.New("the client closed the connection within a request")
	// ErrInterrupted means that InterruptRead was called.
	ErrInterrupted = errors.New("the rest of the request is not needed")
	// ErrSlow means that the client was silent for too long in the middle of a request, or sent its body too slowly.
	ErrSlow = errors.New("the client took too long to send its request")
	// ErrTooManyFromAddress means that the limit on connections from the client's address is reached.
	ErrTooManyFromAddress = errors.New("too many connections from one address")
	// ErrTooManyClients means that the limit on connections is reached, which includes requests in HTTP/2.
	ErrTooManyClients = errors.New("this proxy has too many clients")
)

// Conn is a client's connection, with its current request. In HTTP/1.1 it is a whole connection. In HTTP/2 there is one
// Conn for each stream, with isStream set, and one for the connection that carries the streams.
//
// Its methods are for the goroutine that serves the request, except that another goroutine may read the body.
type Conn struct {
	net.Conn
	server *Server
	plain  socket.Socket // nil unless Conn is plain TCP

	serverName string   // see ServerName
	certified  []string // see CertifiedNames

	in           readBuffer
	head         *wire.Request // nil between requests; see Head
	body         body
	received     int64 // bytes of the request so far
	fault        error // why no more requests are read
	headReceived bool  // what is read now belongs to the body
	closing      bool  // the connection closes after this response

	readDeadline, writeDeadline deadline
	writeMu                     sync.Mutex  // held while data is written to the client
	responded                   atomic.Bool // a part of the response was sent
	busy                        atomic.Bool // from the first byte of a request to the end of its response
	interrupted                 atomic.Bool // see InterruptRead

	parked     bool       // it was idle, and has given its worker back; see park
	address    netip.Addr // as counted for Config.ConnectionsPerAddress; invalid if it was not
	disconnect disconnectState

	isRaw    bool  // it does not speak HTTP; see ServeRaw
	isStream bool  // the Conn is a stream of HTTP/2 and has a single request
	carrier  *Conn // of a stream: its connection

	login atomic.Pointer[login] // nil unless the client has begun to log the connection in; see Owner

	// For connections in HTTP/2, guarded by the server's lock.
	streams    int  // requests in flight
	hadStreams bool // there was a request
}

// heads are reused, so that idle connections have none.
var heads = sync.Pool{New: func() any { return new(wire.Request) }}

// Head returns the head of the request, which is valid until the response has been sent. It is empty if the request is
// malformed.
func (c *Conn) Head() *wire.Request {
	if c.head == nil {
		return new(wire.Request)
	}
	return c.head
}

// Body returns a reader of the decoded body, or nil if the request has none.
func (c *Conn) Body() io.Reader {
	if c.head.Length == 0 {
		return nil
	}
	return &c.body
}

// AllowQuietBody allows the client to be silent for longer than StreamTimeout within the body of this request, and to send it
// at any rate. Call it before the body is read.
func (c *Conn) AllowQuietBody(timeout time.Duration) { c.body.quiet = timeout }

// Received returns how many bytes of the request have arrived, including framing.
func (c *Conn) Received() int64 { return c.received }

// Fault returns why the request could not be read, or nil.
func (c *Conn) Fault() error { return c.fault }

// next reads the head of the next request. If it returns an error and there is no Fault, the client disconnected
// between requests.
func (c *Conn) next() error {
	c.received = 0
	if c.fault != nil {
		return c.fault
	}
	for searched := 0; ; { // bytes of the head in which its end cannot begin
		c.skipEmptyLines()
		unread, headMax := c.in.buffered(), c.server.currentConfig().HeadMax
		if length := wire.HeadLength(unread[searched:]); 0 < length && searched+length <= headMax {
			return c.parseHead(searched + length)
		}
		searched = max(0, len(unread)-2)
		if len(unread) >= headMax {
			return c.fail(ErrHeadTooLarge)
		}
		if err := c.readHead(len(unread) > 0); err != nil {
			return err
		}
	}
}

// readHead reads more of a head. The first bytes may take the idle timeout, and the rest HeadTimeout in total.
func (c *Conn) readHead(begun bool) error {
	if !begun {
		timeout := c.server.idleTimeout()
		return c.awaitRequest(timeout, timeout/8)
	}
	if c.busy.CompareAndSwap(false, true) {
		c.readDeadline.set(c.Conn.SetReadDeadline, c.server.currentConfig().HeadTimeout)
	}
	c.in.reserve(c.server.buffers, c.in.end-c.in.start+bodyBuffer)
	if n, err := c.fill(); n == 0 {
		return c.fail(readError(err))
	}
	return nil
}

// awaitRequest waits for the first bytes of a request. It returns at once if there are some, or if the connection has a
// fault. The wait may be shorter than the timeout by the tolerance. Empty lines do not prolong it.
func (c *Conn) awaitRequest(timeout, tolerance time.Duration) error {
	if c.skipEmptyLines(); c.in.start < c.in.end || c.fault != nil {
		return nil
	}
	c.readDeadline.extendRoughly(c.Conn.SetReadDeadline, timeout, tolerance)
	return c.awaitBytes()
}

// awaitBytes is awaitRequest within the deadline that is set.
func (c *Conn) awaitBytes() error {
	for c.in.start == c.in.end {
		if n, err := c.fill(); n == 0 {
			return err
		}
		c.skipEmptyLines()
	}
	return nil
}

// skipEmptyLines skips empty lines before a request line (RFC 9112, section 2.2). Some clients send one after a body.
func (c *Conn) skipEmptyLines() {
	skipped := false
	for unread := c.in.buffered(); len(unread) >= 2 && unread[0] == '\r' && unread[1] == '\n'; unread = unread[2:] {
		c.in.start += 2
		skipped = true
	}
	if skipped && c.in.start == c.in.end { // the connection is idle
		c.release()
		c.busy.Store(false)
	}
}

func (c *Conn) parseHead(length int) error {
	c.busy.Store(true)
	c.headReceived, c.body = true, body{conn: c}
	c.responded.Store(false)
	if !c.isStream { // for a stream, its context reports that the client has gone
		c.disconnect.request.Add(1)
		c.server.disconnects.wake()
	}
	c.in.reserve(c.server.buffers, length+bodyBuffer)
	head := c.in.buffered()[:length]
	c.in.start += length
	c.in.headEnd, c.received = c.in.start, int64(length)
	if c.head == nil {
		c.head = heads.Get().(*wire.Request)
	}
	if err := c.head.Parse(head); err != nil {
		return c.fail(err)
	}
	if err := c.head.CheckAnnounced(c.server.initialConfig.AllowTrailer); err != nil {
		return c.fail(err)
	}
	if c.head.Length > c.server.currentConfig().BodyMax {
		return c.fail(ErrBodyTooLarge)
	}
	c.body.left = c.head.Length
	c.body.awaitsContinue = c.head.Continue && c.in.start == c.in.end
	return nil
}

// fill waits for more data and appends it to the buffer. It does not move the head of the current request.
func (c *Conn) fill() (int, error) {
	if c.in.data == nil {
		c.in.start, c.in.end, c.in.headEnd = 0, 0, 0
		if c.plain != nil {
			buffer, n, err := c.plain.Receive(c.server.buffers)
			c.in.data, c.in.end = buffer, n
			return n, err
		}
		c.in.data = c.server.buffers.Get()
	}
	if c.in.start > c.in.headEnd {
		c.in.moveBuffered(c.in.headEnd)
	}
	var n int
	var err error
	if free := (*c.in.data)[c.in.end:]; c.headReceived {
		n, err = c.body.readMeasured(free)
	} else {
		n, err = c.Conn.Read(free)
	}
	c.in.end += n
	return n, err
}

// release returns the head and the buffer to their pools. It keeps the buffer if that has data of the next request.
func (c *Conn) release() {
	if c.head != nil {
		heads.Put(c.head)
		c.head = nil
	}
	if c.in.headEnd = 0; c.in.data != nil && c.in.start == c.in.end {
		c.server.buffers.Put(c.in.data)
		c.in.data = nil
	}
}

// fail records a fault and returns it.
func (c *Conn) fail(err error) error {
	c.fault = err
	return err
}

// readError converts the error of a read in the middle of a request to a fault.
func readError(err error) error {
	switch {
	case err == nil || slices.ContainsFunc(disconnectErrors, func(disconnected error) bool { return errors.Is(err, disconnected) }):
		return ErrTruncated
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, ErrSlow):
		return ErrSlow
	default:
		return err
	}
}

// disconnectErrors are the errors of a read after the client has closed or reset the connection, cancelled the request
// in HTTP/2, or can no longer be reached.
var disconnectErrors = []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE, syscall.ETIMEDOUT}
