package muxserver

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/internal/http/muxframes"
)

// body is the body of a request.
type body struct {
	stream   *stream
	id       uint64
	request  *http.Request
	expected atomic.Bool // the proxy waits for 100 (Continue), and no response has been sent

	mu     sync.Mutex
	length int64  // Content-Length; negative: there is none
	piece  []byte // has arrived and was not read
	total  int64  // bytes that have arrived
	err    error
}

// Read returns io.ErrUnexpectedEOF if the body is shorter or longer than its Content-Length.
func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(p) == 0 {
		return 0, b.err
	}
	for len(b.piece) == 0 && b.err == nil {
		b.fill()
	}
	if len(b.piece) == 0 {
		return 0, b.err
	}
	n := copy(p, b.piece)
	b.piece = b.piece[n:]
	return n, nil
}

func (b *body) fill() {
	out := b.stream.conn.out
	if b.expected.Load() {
		b.sendContinue()
	}
	piece, grant, err := b.stream.flow.Next(0)
	if grant > 0 {
		out.Lock()
		out.SetBuffer(muxframes.AppendWindow(out.Buffer(), b.id, grant))
		out.FlushAndUnlock()
	}
	b.piece, b.err = piece, err
	b.total += int64(len(piece))
	if b.length >= 0 && (b.total > b.length || err == io.EOF && b.total < b.length) {
		b.piece, b.err = nil, io.ErrUnexpectedEOF
	}
	if b.length < 0 && err == io.EOF {
		b.setTrailers()
	}
}

// sendContinue asks the proxy for the body, unless that arrives already. The lock ensures that this is not sent after the head of
// the response.
func (b *body) sendContinue() {
	out, hasArrived := b.stream.conn.out, b.stream.flow.Ready()
	out.Lock()
	if b.expected.Swap(false) && !hasArrived {
		out.SetBuffer(muxframes.AppendHead(out.Buffer(), b.id, 0, []byte("HTTP/1.1 100 Continue\r\n\r\n"), nil))
	}
	out.FlushAndUnlock()
}

// setTrailers sets the request's trailers, after the body has ended.
func (b *body) setTrailers() {
	if lines := b.stream.flow.Trailers(); len(lines) > 0 {
		if err := setTrailers(b.request, lines); err != nil {
			b.err = err
		}
	}
}

// Close discards the rest of the body.
func (b *body) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.piece = nil
	if b.err == nil {
		b.err = http.ErrBodyReadAfterClose
	}
	return nil
}
