package forward

import (
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// responseWriter writes the response to one request: a node's, or a problem of the proxy itself. It also implements
// upstream.Client, through which a transport reaches the client while it waits for the node.
type responseWriter struct {
	handler   *Handler
	client    *clientRequest
	route     *route // knows the tag of the node
	conn      *inbound.Conn
	request   *wire.Request
	replaced  wire.Kinds // fields of the node's response that the proxy replaces
	requestID []byte     // nil: none
	added     string     // header lines of every final response
	out       []byte     // not sent yet
	interims  int        // interim responses that were forwarded
	attempt   attempt    // the current or last one
	call      *call      // nil unless the request is a gRPC call
	callLimit time.Time  // when the time of a gRPC call is over; zero: no limit, or another request

	// For the access log and traces:

	status     int    // 0: there was no response
	problem    string // code of the problem; empty for a node's response
	headLength int
	sent       int64 // bytes, including the head
	cutShort   bool
	fault      string // why the node's response was invalid
	bodyError  error  // why the node's response could not be read to its end

	isSuspended bool // the node has refused the request because of its key
}

var _ upstream.Client = (*responseWriter)(nil)

func (w *responseWriter) begin(h *Handler, client *clientRequest, route *route) {
	w.handler, w.client, w.route, w.conn, w.request = h, client, route, client.conn, client.conn.Head()
	w.replaced, w.requestID = h.forwarding.replacedInResponses, client.forwarding.id
}

// framing is how the end of a response's body is marked.
type framing uint8

const (
	noBody framing = iota
	byLength
	byChunks
	byClose
)

// batchSize is how many bytes of a response are collected into one write, as long as they arrive without waiting.
const batchSize = 16 << 10

// relay forwards a node's response as it arrives. If the node cuts it short, the client sees it cut short too. via and
// extra are header lines to add.
func (w *responseWriter) relay(response upstream.Response, via string, extra []byte) {
	head := response.Head()
	w.status, w.isSuspended = head.Status, isSuspended(head)
	framing := w.chooseFraming(head)
	if framing == byClose || !response.Uploaded() {
		w.conn.DisableKeepAlive()
	}
	w.appendHead(head, via)
	switch framing {
	case byChunks:
		w.out = append(w.out, "Transfer-Encoding: chunked\r\n"...)
	case byLength, noBody:
		w.appendLength(head)
	}
	w.out = append(w.out, extra...)
	w.endHead()
	err := w.relayBody(response, framing)
	if !response.Uploaded() {
		w.conn.InterruptRead()
	}
	// Close the response before the client receives its last bytes: the client's next request can then reuse the
	// connection to the node.
	response.Close()
	if flushed := w.flush(); err == nil {
		err = flushed
	}
	if err != nil {
		w.cutShort = true
		w.conn.DisableKeepAlive()
		if framing == byClose {
			w.conn.Abort()
		}
	}
}

// chooseFraming depends on the node's framing and on the client's version of HTTP.
func (w *responseWriter) chooseFraming(head *wire.Response) framing {
	switch {
	case head.Length == 0:
		return noBody
	case head.Length > 0:
		return byLength
	case w.request.Minor == 0:
		return byClose
	default:
		return byChunks
	}
}

// appendHead begins the head of a node's response.
func (w *responseWriter) appendHead(head *wire.Response, via string) {
	w.out = w.route.tag(upstream.AppendResponse(w.out[:0], head, w.replaced))
	w.out = append(w.out, via...)
	w.out = appendRequestID(w.out, w.requestID)
}

// appendLength writes the node's Content-Length. Responses without a body may have one too (to HEAD, and 304), but 204 must
// not. A response to HEAD that announces chunks has no such field.
func (w *responseWriter) appendLength(head *wire.Response) {
	if length, known := head.ContentLength(); known && head.Status != 204 {
		w.out = strconv.AppendInt(append(w.out, "Content-Length: "...), length, 10)
		w.out = append(w.out, "\r\n"...)
	}
}

// endHead ends the head, with a Connection field if the client would otherwise expect the opposite.
func (w *responseWriter) endHead() {
	w.out = append(w.out, w.added...)
	switch keepAlive := w.conn.ShouldKeepAlive(); {
	case !keepAlive:
		w.out = append(w.out, "Connection: close\r\n"...)
	case w.request.Minor == 0:
		w.out = append(w.out, "Connection: keep-alive\r\n"...)
	}
	w.out = append(w.out, "\r\n"...)
	w.headLength = len(w.out)
}

// relayBody writes whenever the node has sent no more for now, so that every byte reaches the client without delay. The
// last bytes are left in the buffer.
func (w *responseWriter) relayBody(response upstream.Response, framing framing) error {
	if framing == byLength {
		if err := w.splice(response); err != nil {
			return err
		}
	}
	for {
		if len(w.out) >= batchSize || len(w.out) > 0 && !response.Ready() {
			w.attempt.advance()
			if err := w.flush(); err != nil {
				return err
			}
		}
		piece, err := response.Next()
		if err == io.EOF {
			break
		}
		if err != nil && framing != byLength && w.attempt.state.Load() == attemptMoved {
			w.endBody(framing, nil) // a client drops an event that is not complete
			return nil
		}
		if err != nil {
			w.bodyError = err
			return err
		}
		if len(piece) > 0 {
			w.appendPiece(piece, framing)
		}
	}
	w.endBody(framing, response.Trailers())
	return nil
}

func (w *responseWriter) endBody(framing framing, trailers []byte) {
	if framing == byChunks {
		w.out = append(append(append(w.out, "0\r\n"...), trailers...), "\r\n"...)
	}
}

func (w *responseWriter) appendPiece(piece []byte, framing framing) {
	if framing != byChunks {
		w.out = append(w.out, piece...)
		return
	}
	w.out = append(strconv.AppendInt(w.out, int64(len(piece)), 16), "\r\n"...)
	w.out = append(append(w.out, piece...), "\r\n"...)
}

// writeUpgrade writes the response that changes the client's connection to another protocol.
func (w *responseWriter) writeUpgrade(head *wire.Response, via string, extra []byte, protocol string) error {
	w.status = head.Status
	w.appendHead(head, via)
	w.out = append(w.out, extra...)
	w.out = append(append(append(w.out, "Connection: Upgrade\r\nUpgrade: "...), protocol...), "\r\n\r\n"...)
	w.headLength = len(w.out)
	w.conn.DisableKeepAlive()
	return w.flush()
}

// writeProblem responds with a problem.
func (w *responseWriter) writeProblem(problem *api.Problem) {
	body, err := json.Marshal(problem)
	if err != nil {
		body = []byte(`{"status":500,"code":"internal"}`)
	}
	w.problem = string(problem.Code)
	w.writeOwn(problem.Status, api.ProblemType, problem.RetryAfter, append(body, '\n'))
}

// writeOwn writes a response of the proxy itself.
func (w *responseWriter) writeOwn(status int, mediaType string, retryAfter time.Duration, body []byte) {
	w.status = status
	w.out = append(w.out[:0], "HTTP/1.1 "...)
	w.out = strconv.AppendInt(w.out, int64(status), 10)
	w.out = append(append(w.out, ' '), http.StatusText(status)...)
	w.out = append(append(append(w.out, "\r\nContent-Type: "...), mediaType...), "\r\nContent-Length: "...)
	w.out = append(strconv.AppendInt(w.out, int64(len(body)), 10), "\r\n"...)
	if retryAfter > 0 {
		w.out = append(append(append(w.out, "Retry-After: "...), api.RetryAfterSeconds(retryAfter)...), "\r\n"...)
	}
	w.out = appendRequestID(w.out, w.requestID)
	w.endHead()
	if !w.request.IsHead() {
		w.out = append(w.out, body...)
	}
	w.flushOwn()
}

// flushOwn sends a whole response of the proxy itself.
func (w *responseWriter) flushOwn() {
	if w.flush() != nil {
		w.cutShort = true
		w.conn.DisableKeepAlive()
	}
}

func (w *responseWriter) flush() error {
	if len(w.out) == 0 {
		return nil
	}
	err := w.conn.Send(w.out)
	if err == nil {
		w.sent += int64(len(w.out))
	}
	w.out = w.out[:0]
	return err
}

// InterruptRead makes a pending read of the request's body fail.
func (w *responseWriter) InterruptRead() { w.conn.InterruptRead() }

// CloseOnCancel sets what to close if the client disconnects, or if the node is down and does not respond.
func (w *responseWriter) CloseOnCancel(closer io.Closer) error {
	connected := true
	if closer == nil || w.attempt.closer != nil { // the attempt must not change while others see it
		connected = w.conn.CloseOnDisconnect(nil)
	}
	if w.attempt.closer = closer; closer != nil {
		connected = w.conn.CloseOnDisconnect(&w.attempt)
	}
	if !connected {
		return upstream.ErrClientGone
	}
	return w.attempt.cancelCause()
}

// InterimsMax is how many interim responses to one request are forwarded; more are dropped.
// Limit (requests): the interim (1xx) responses to one request that a proxy forwards.
const InterimsMax = 32

// Interim forwards an interim response, unless the client speaks HTTP/1.0. An error is ignored: writing the final response
// will fail too.
func (w *responseWriter) Interim(head *wire.Response) {
	if w.request.Minor == 0 || w.interims == InterimsMax {
		return
	}
	w.interims++
	w.out = append(w.route.tag(upstream.AppendResponse(w.out[:0], head, w.replaced)), "\r\n"...)
	_ = w.conn.SendInterim(w.out)
}
