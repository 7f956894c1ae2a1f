package h2c

import (
	"context"
	"io"
	"net/http"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

const uploadPieceMax = 32 << 10

// upload passes a streamed body to net/http through a pipe, so that net/http never waits for the client itself.
type upload struct {
	upstream.BodySender
	exchange *exchange
	body     *upstream.Body
	trailer  http.Header // of net/http's request, which may read it at any time until it has the whole body
	lines    []byte      // of the body's trailers; valid once the pipe has returned io.EOF
	reader   *io.PipeReader
	writer   *io.PipeWriter

	stopWatching func() bool
}

func newUpload(e *exchange, request *http.Request) *upload {
	u := &upload{exchange: e, body: e.request.Body, trailer: request.Trailer}
	u.reader, u.writer = io.Pipe()
	// After the head of the response, net/http notices a cancellation only once its read of the body has returned.
	u.stopWatching = context.AfterFunc(e.ctx, func() { _ = u.writer.CloseWithError(context.Cause(e.ctx)) })
	u.Prepare(u.body)
	request.Body = (*uploadReader)(u)
	return u
}

// uploadReader is the body as net/http reads it. Reading from the client starts with the first Read, after the head has
// been sent: a request that is retried elsewhere must not wait for the client. At the end, the trailers are added.
type uploadReader upload

func (u *uploadReader) Read(p []byte) (int, error) {
	u.Start((*upload)(u).send)
	n, err := u.reader.Read(p)
	if err == io.EOF {
		addTrailers(u.trailer, u.lines)
	}
	return n, err
}

func (u *uploadReader) Close() error { return u.reader.Close() }

// finish stops the upload and waits for it.
func (u *upload) finish() {
	u.stopWatching()
	_ = u.reader.CloseWithError(errStopped)
	u.Finish()
}

func (u *upload) send() (sent bool) {
	timer := &u.exchange.timer
	timer.pause()
	for piece, err := range u.Pieces(uploadPieceMax) {
		if err != nil {
			_ = u.writer.CloseWithError(err) // resets the stream: the node must not mistake what it has for the whole body
			return false
		}
		timer.extend(u.exchange.request.StreamTimeout)
		if _, err := u.writer.Write(piece); err != nil {
			return false
		}
		timer.pause()
	}
	if !u.Complete() {
		return false
	}
	u.lines = u.body.Trailers()
	timer.extend(u.exchange.request.ResponseTimeout)
	return u.writer.Close() == nil
}

// addTrailers adds trailer lines to the trailer of net/http's request, which is nil if the body has a known length.
func addTrailers(trailer http.Header, lines []byte) {
	if trailer != nil {
		_ = wire.EachTrailer(lines, func(name, value []byte) { trailer.Add(string(name), string(value)) })
	}
}
