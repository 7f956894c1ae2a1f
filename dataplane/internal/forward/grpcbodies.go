package forward

import (
	"errors"
	"io"
	"math"
	"net/http"

	"github.com/stead-io/stead/dataplane/internal/grpcwire"
	"github.com/stead-io/stead/internal/http/upstream"
)

var errMessageTooLarge = errors.New("a message of the call is larger than the limit")

// callBody is the body of a gRPC call. It fails at a message that is too long.
type callBody struct {
	io.Reader
	call       *call
	messageMax int64
	messages   grpcwire.Scanner
}

// followMessages returns the source of a gRPC call's body, and the limit on the whole of it. There is none if HTTP/2 carries the call
// to its node, because a stream may last for days. Other nodes cannot serve gRPC, and a Content-Type must not lift their limit.
func (d *delivery) followMessages(source io.Reader, bodyMax int64) (_ io.Reader, totalMax int64) {
	body := &callBody{Reader: source, call: d.response.call, messageMax: bodyMax}
	if d.client.conn.HTTP2() && !d.route.keyInBody && d.route.overH2C() {
		return body, math.MaxInt64
	}
	return body, bodyMax
}

func (b *callBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.messages.Scan(p[:n])
	if b.messages.Longest > b.messageMax {
		return 0, errMessageTooLarge
	}
	b.call.clientStreams.Store(b.messages.Complete > 0 && err == nil)
	return n, err
}

// Trailers returns those of the source.
func (b *callBody) Trailers() []byte { return b.Reader.(upstream.TrailerSource).Trailers() }

// callResponse is a node's response to a gRPC call. If that breaks off, it ends after its last whole message, with a status.
type callResponse struct {
	upstream.Response
	writer   *responseWriter
	messages grpcwire.Holder
	hasEnded bool
	status   []byte // the trailer lines if the response has broken off
}

// withStatus returns a response that always ends with a status, if it is one of gRPC.
func (w *responseWriter) withStatus(response upstream.Response) upstream.Response {
	if w.call == nil {
		return response
	}
	head := response.Head()
	hasTrailers := w.chooseFraming(head) == byChunks
	if !hasTrailers || head.Status != http.StatusOK || !isNativeGRPC(otherField(&head.Head, "content-type")) {
		return response
	}
	return &callResponse{Response: response, writer: w, messages: grpcwire.NewHolder(w.handler.streamShare)}
}

// Ready implements upstream.Response.
func (r *callResponse) Ready() bool { return r.hasEnded || r.messages.IsReady() || r.Response.Ready() }

// Next implements upstream.Response. Its only error is io.EOF.
func (r *callResponse) Next() ([]byte, error) {
	if piece := r.messages.Next(); len(piece) > 0 {
		return piece, nil
	}
	if r.hasEnded {
		return nil, io.EOF
	}
	r.writer.call.nodeStreams.Store(!r.messages.IsInFirstMessage())
	piece, err := r.Response.Next()
	r.writer.attempt.advance()
	r.messages.Add(piece)
	r.hasEnded = err != nil
	if err == io.EOF {
		r.messages.Flush()
	} else if err != nil {
		r.status = r.writer.breakCall(err).Append(nil)
	}
	return r.messages.Next(), nil
}

// Trailers implements upstream.Response.
func (r *callResponse) Trailers() []byte {
	if r.status != nil {
		return r.status
	}
	return r.Response.Trailers()
}

// Close implements upstream.Response.
func (r *callResponse) Close() {
	r.messages.Close()
	r.Response.Close()
}
