package h1

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// connection is a connection to a node. It carries one request at a time and is that request's upstream.Response. Only
// one goroutine may use it, except for extend, which the upload calls too.
type connection struct {
	net.Conn
	socket    net.Conn      // the TCP connection under Conn; Conn itself if that is not TLS
	abort     io.Closer     // resets socket, so that nothing of an unfinished request arrives later
	plain     socket.Socket // nil if Conn is not plain TCP
	pool      *pool
	idleCheck *idleCheck
	reused    bool // it has carried a request before
	idleSince time.Time
	owner     *upstream.Owner // the only client that it may serve; nil: any

	pooledBuffer *[]byte // from responseBuffers, held only during a request
	buffer       []byte  // the pooled one, or a larger one for a long head
	start, end   int     // buffer[start:end] has not been consumed

	request  *upstream.Request // nil between requests
	client   upstream.Client   // nil if there is none to notify, or no longer
	upload   *upload           // nil unless the body is streamed
	written  int64             // bytes of a failed request that were sent
	sent     bool              // the whole request was sent
	received bool              // a byte of the response has arrived
	response wire.Response
	chunks   wire.Chunks
	left     int64 // bytes of the response's body to come, if its length is known
	finished bool  // the response was read to its end

	ambiguous bool // the node may mean another end of the response, so that the connection is not reused

	protocols []string // the client offers to upgrade to; if there are any, the connection is not reused
	protocol  string   // the node upgraded to

	readErr  error     // of Await, for the next read
	deadline time.Time // for reading the response
	armed    time.Time // the read deadline that is set, possibly earlier than deadline; zero: unknown
}

// errStale means that the node closed an idle connection, or that data arrived on it; nothing was sent.
var errStale = errors.New("the node closed the idle connection, or sent unexpected data on it")

// roundTrip sends a request and reads the head of the response. If the connection turns out to be unusable before
// anything is sent, the failure's error is errStale.
func (c *connection) roundTrip(r *upstream.Request) *upstream.Failure {
	c.request, c.upload, c.chunks, c.readErr = r, nil, wire.Chunks{Tolerant: true}, nil
	c.received, c.finished, c.sent, c.ambiguous = false, false, false, false
	c.client, c.owner = r.Client, r.Owner
	if err := r.CloseOnCancel(c.abort); err != nil {
		return c.fail(r, 0, err)
	}
	streamed := r.Body != nil && (!r.Body.AtEOF() || len(r.Body.Buffered()) > upstream.ShortBodyMax) // the node may read it slowly
	if streamed || c.plain == nil {
		c.useBuffer(responseBuffers.Get())
		if c.reused && !(c.idleCheck.isIdle() && c.noBufferedTLS(r.Deadline)) {
			return &upstream.Failure{Stage: upstream.NotConnected, Err: errStale}
		}
	}
	if streamed {
		return c.sendStreaming(r)
	}
	out := r.Head
	if r.Body != nil {
		out = appendBody(r.Head, r.Body)
		r.Head = out[:len(r.Head)] // the next request reuses the buffer, which may have grown
	}
	if c.plain != nil {
		return c.roundTripPlain(r, out)
	}
	c.setDeadlines(r)
	n, err := c.Conn.Write(out)
	c.sent = err == nil
	return c.fail(r, int64(n), c.readHead(r))
}

// sendStreaming sends the head and starts to send the body.
func (c *connection) sendStreaming(r *upstream.Request) *upstream.Failure {
	c.armed, c.deadline = time.Time{}, time.Time{} // the upload sets deadlines too
	_ = c.SetDeadline(r.SendBy())
	_ = socket.SetUserTimeout(c.socket, cmp.Or(r.AckTimeout, r.StreamTimeout)) // a node may take so long to read more of a long body
	n, err := c.Conn.Write(r.Head)
	if err != nil {
		return c.fail(r, int64(n), c.readHead(r))
	}
	_ = c.SetReadDeadline(r.EndBy) // the upload sets another one once the client has sent the whole body
	c.upload = startUpload(c, r)
	err = c.readHead(r)
	if err != nil {
		r.StopReading(r.Repeatable || transport.IsCertificateRejected(err))
		socket.ResetOnClose(c.socket)
		_ = c.abort.Close() // a blocked write must not delay the client
		c.upload.Finish()
	}
	return c.fail(r, int64(len(r.Head)), err)
}

// fail resets the connection, so that nothing of the request arrives later, and converts an error into a failure; for a
// nil error it does nothing. written is how many bytes of the request were sent.
func (c *connection) fail(r *upstream.Request, written int64, err error) *upstream.Failure {
	if err == nil {
		return nil
	}
	cancelled := c.detachClient()
	socket.ResetOnClose(c.socket)
	c.discard()
	c.written = written
	failure := &upstream.Failure{Stage: upstream.BadResponse, Err: err}
	switch {
	case r.Body != nil && r.Body.Err() != nil:
		failure.Stage, failure.Err = upstream.ClientFailed, r.Body.Err()
	case cancelled != nil:
		failure.Stage, failure.Err = upstream.CancelStage(cancelled), cancelled
	case errors.Is(err, os.ErrDeadlineExceeded):
		failure.Stage = upstream.TimedOut
	case !c.received && transport.IsCertificateRejected(err):
		failure.Stage = upstream.NotConnected // in TLS 1.3 the node checks the certificate after the first bytes were sent
	case !c.received:
		failure.Stage = upstream.NoResponse
	}
	return failure
}

// detachClient makes cancelling the request no longer close the connection. It returns why the request was cancelled, or nil.
func (c *connection) detachClient() error {
	client := c.client
	c.client = nil
	if client == nil {
		return nil
	}
	return client.CloseOnCancel(nil)
}

// Uploaded reports whether the whole request has been sent to the node.
func (c *connection) Uploaded() bool { return c.sent || c.upload != nil && c.upload.Sent() }

// Close ends the request. The connection is reused if request and response are complete and nothing came after them; for
// that, the rest of the response is read if it has already arrived.
func (c *connection) Close() {
	_ = c.detachClient()
	if c.upload != nil {
		sent := c.upload.Sent()
		if !sent {
			_ = c.socket.Close() // it cannot be reused, and a blocked write must not delay the client
		}
		c.sent = c.upload.Finish() && sent
		_ = socket.SetUserTimeout(c.socket, upstream.UserTimeout(cmp.Or(c.request.SendTimeout, c.request.ResponseTimeout)))
		c.upload = nil
	}
	c.request = nil
	for !c.finished && c.start < c.end {
		if _, err := c.nextBody(); err != nil {
			break
		}
	}
	reusable := c.protocols == nil && c.sent && c.finished && c.start == c.end && c.response.ShouldKeepAlive() &&
		c.response.Length != wire.UntilClose && !c.ambiguous && !c.chunks.Ambiguous()
	mayBeClosed := c.pool.config.CloseAfterError && c.response.Status >= 500
	isChallenged := c.owner == nil && c.response.HasLogin() // the node may have begun a login without an owner
	if !reusable || mayBeClosed || isChallenged || !c.pool.put(c) {
		c.discard()
	}
}

// noBufferedTLS reports whether TLS has buffered no data that arrived with the previous response: the idle check does not
// see such data, because it has left the socket. A deadline in the past keeps the call from reading from the socket.
func (c *connection) noBufferedTLS(deadline time.Time) bool {
	if c.Conn == c.socket {
		return true
	}
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0))
	n, err := c.Conn.Read(c.buffer[:1])
	_ = c.Conn.SetReadDeadline(deadline)
	return n == 0 && errors.Is(err, os.ErrDeadlineExceeded)
}

// discard closes the TCP connection without a TLS close_notify alert. Sending one could block if the node does not read,
// and after a request that was cut short it would look like a regular end.
func (c *connection) discard() {
	c.pool.remove(c)
	_ = c.socket.Close()
}

func (c *connection) useBuffer(buffer *[]byte) { c.pooledBuffer, c.buffer = buffer, *buffer }

// returnBuffer gives the buffer back: idle connections hold none.
func (c *connection) returnBuffer() {
	if c.pooledBuffer != nil {
		responseBuffers.Put(c.pooledBuffer)
	}
	c.pooledBuffer, c.buffer, c.start, c.end, c.reused = nil, nil, 0, 0, true
}

// extend restarts the timeout for reading and writing: a stream may take any time as long as it makes progress.
func (c *connection) extend() {
	_ = c.Conn.SetDeadline(c.request.DeadlineAfter(c.request.StreamTimeout))
}

// appendBody appends a body that is completely buffered.
func appendBody(out []byte, body *upstream.Body) []byte {
	buffered := body.Buffered()
	if body.Length != wire.Chunked {
		return append(out, buffered...)
	}
	if len(buffered) > 0 {
		out = strconv.AppendInt(out, int64(len(buffered)), 16)
		out = append(append(append(out, '\r', '\n'), buffered...), '\r', '\n')
	}
	return appendLastChunk(out, body)
}

// appendLastChunk appends what ends a chunked body: the last chunk and the trailers.
func appendLastChunk(out []byte, body *upstream.Body) []byte {
	return append(append(append(out, "0\r\n"...), body.Trailers()...), "\r\n"...)
}
