package h2c

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// readMax is the most that one read of a response's body returns.
const readMax = 16 << 10

var readBuffers = socket.NewBufferPool(readMax)

// exchange carries one request and is its upstream.Response.
type exchange struct {
	node    *node // nil after Close
	conn    *http.ClientConn
	request *upstream.Request
	ctx     context.Context // its cause says why the exchange was cancelled
	cancel  context.CancelCauseFunc
	cause   error // why the request was cancelled by its client or the proxy; nil if it was not
	timer   responseTimer
	end     *time.Timer // cancels the exchange at the request's EndBy; nil if that is zero

	upload   *upload    // nil unless the body is streamed
	body     *bytesBody // the body if it is completely buffered
	interims interims
	response *http.Response
	head     wire.Response
	buffer   *[]byte
	finished bool // the response was read to its end
}

func newExchange(n *node, conn *http.ClientConn, r *upstream.Request) *exchange {
	n.countExchanges(conn, 1)
	e := &exchange{node: n, conn: conn, request: r}
	e.ctx, e.cancel = context.WithCancelCause(n.transport.ctx)
	e.interims.client = r.Client
	return e
}

// send sends the request and waits for the head of the response. After a failure, retry reports whether the request may be
// sent again.
func (e *exchange) send(scheme string) (failure *upstream.Failure, retry bool) {
	request, err := newRequest(e.request, scheme)
	if err == nil {
		err = e.request.CloseOnCancel(upstream.Canceller(e.cancel))
	}
	if err != nil {
		e.conn.Release()
		return e.fail(err)
	}
	e.timer.start(e.request.Deadline, func() { e.cancel(errTimeout) })
	if end := e.request.EndBy; !end.IsZero() {
		e.end = time.AfterFunc(time.Until(end), func() { e.cancel(errTimeout) })
	}
	e.setBody(request)
	request = request.WithContext(httptrace.WithClientTrace(e.ctx, &httptrace.ClientTrace{Got1xxResponse: e.interims.add}))
	e.response, err = e.conn.RoundTrip(request)
	e.interims.end()
	if err == nil {
		e.timer.recordHead()
		head := appendResponse(nil, e.response, e.request.HeadOnly)
		if err = e.request.CheckHead(len(head)); err == nil {
			err = e.head.Parse(head)
		}
	}
	if err != nil {
		return e.fail(err)
	}
	if e.request.HeadOnly {
		e.head.SetNoBody()
	}
	e.finished = e.head.Length == 0
	e.buffer = readBuffers.Get()
	return nil, false
}

func (e *exchange) setBody(request *http.Request) {
	body := e.request.Body
	switch {
	case body == nil || request.ContentLength == 0:
	case body.AtEOF() && body.Replayable():
		e.body = &bytesBody{unread: body.Buffered()}
		request.Body = e.body
		addTrailers(request.Trailer, body.Trailers())
	default:
		e.upload = newUpload(e, request)
	}
}

// fail ends the exchange and reports why it failed and whether the request may be sent again.
func (e *exchange) fail(err error) (failure *upstream.Failure, retry bool) {
	if e.upload != nil {
		e.stopUpload(e.request.Repeatable || isUnprocessed(err) || transport.IsCertificateRejected(err))
	}
	e.cause = e.request.Detach()
	failure, retry = e.newFailure(err)
	e.Close()
	return failure, retry
}

// stopUpload ends the upload of a failed request. With mayRetry, it waits for the part that the client is sending.
func (e *exchange) stopUpload(mayRetry bool) {
	e.request.StopReading(mayRetry)
	if e.request.Body.Length == wire.Chunked { // the client of a stream may send more only after a response
		stopWaiting := e.request.AbandonQuietBody()
		defer stopWaiting()
	}
	e.upload.finish()
}

// Head returns the head of the response.
func (e *exchange) Head() *wire.Response { return &e.head }

// Ready reports whether the response was read to its end: net/http does not tell whether more data has arrived.
func (e *exchange) Ready() bool { return e.finished }

// Next returns the next bytes of the body, and io.EOF after the last ones.
func (e *exchange) Next() ([]byte, error) {
	if e.finished {
		return nil, io.EOF
	}
	e.timer.begin(e.request.StreamTimeout)
	n, err := e.response.Body.Read(*e.buffer)
	e.timer.end()
	if err == io.EOF {
		e.finished = true
		if n > 0 {
			err = nil
		}
	}
	return (*e.buffer)[:n], err
}

// Trailers returns the trailer lines to forward.
func (e *exchange) Trailers() []byte {
	if len(e.response.Trailer) == 0 {
		return nil
	}
	return wire.AppendTrailers(nil, appendFields(nil, e.response.Trailer), &wire.Head{})
}

// Uploaded reports whether the whole request has been sent to the node.
func (e *exchange) Uploaded() bool { return e.upload == nil || e.upload.Sent() }

// Close ends the request, complete or not.
func (e *exchange) Close() {
	if e.upload != nil {
		e.upload.finish()
		e.upload = nil
	}
	_ = e.request.Detach()
	e.timer.end()
	if e.end != nil {
		e.end.Stop()
	}
	e.cancel(errEnded)
	if e.body != nil {
		_ = e.body.Close()
	}
	if e.response != nil {
		_ = e.response.Body.Close()
	}
	if e.buffer != nil {
		readBuffers.Put(e.buffer)
		e.buffer = nil
	}
	if e.node != nil {
		e.node.countExchanges(e.conn, -1)
		if owner := e.request.Owner; owner != nil {
			e.node.releasePrivate(owner, e.conn, e.response != nil)
		}
		e.node = nil
	}
}
