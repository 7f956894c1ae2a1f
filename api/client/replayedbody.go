package client

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
)

// replayMax is the length of a body that is kept so that it can be sent again, unless the request has GetBody.
const replayMax = 64 << 10

// replayedBody is the body of a request that may be sent several times. Its methods can be called on nil: a request without a body.
type replayedBody struct {
	request *http.Request
	kept    []byte      // what was read of it in advance
	isWhole bool        // kept is all of it
	isSent  atomic.Bool // a part that is not kept may have been sent

	mu         sync.Mutex
	isLastSend bool // Close closes the request's body, even if nothing was read of it
	isClosed   bool
}

func newReplayedBody(r *http.Request) *replayedBody {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}
	return &replayedBody{request: r}
}

// length is the length of the body; negative: unknown.
func (b *replayedBody) length() int64 {
	switch {
	case b == nil:
		return 0
	case b.request.ContentLength == 0: // net/http's sign for an unknown length, if there is a body
		return -1
	default:
		return b.request.ContentLength
	}
}

// isShort reports whether the body is read before it is sent. A stream is not: its next part may depend on the response.
func (b *replayedBody) isShort() bool {
	length := b.length()
	return length < 0 && isSafe(b.request.Method) || 0 <= length && length <= replayMax
}

// isReplayable reports whether the body can be sent from its beginning.
func (b *replayedBody) isReplayable() bool {
	return b == nil || b.isWhole || !b.isSent.Load() || b.request.GetBody != nil
}

// readBeginning returns the body, or more than limit bytes of it if it is longer.
func (b *replayedBody) readBeginning(limit int) (data []byte, isCut bool, err error) {
	if b == nil {
		return nil, false, nil
	}
	if !b.isWhole && len(b.kept) <= limit && !b.isSent.Load() {
		err = b.keep(limit)
	}
	return b.kept, !b.isWhole, err
}

// keep reads up to limit bytes in advance.
func (b *replayedBody) keep(limit int) error {
	more, err := io.ReadAll(io.LimitReader(b.request.Body, int64(limit+1-len(b.kept))))
	b.kept = append(b.kept, more...)
	if b.isWhole = err == nil && len(b.kept) <= limit; b.isWhole {
		_ = b.request.Body.Close()
	}
	return err
}

var errBodyLost = errors.New("the request's body cannot be sent again")

// restart returns the body from its beginning.
func (b *replayedBody) restart() (io.ReadCloser, error) {
	if !b.isWhole && !b.isSent.Load() && b.request.GetBody == nil && b.isShort() {
		if err := b.keep(replayMax); err != nil {
			return nil, err
		}
	}
	switch {
	case b.isWhole:
		return io.NopCloser(bytes.NewReader(b.kept)), nil
	case !b.isSent.Load():
		b.mu.Lock()
		defer b.mu.Unlock()
		b.isClosed = false
		return readCloser{io.MultiReader(bytes.NewReader(b.kept), unreadBody{b}), unreadBody{b}}, nil
	case b.request.GetBody != nil:
		return b.request.GetBody()
	default:
		return nil, errBodyLost
	}
}

// shouldAsk reports whether the node should accept the request before its body is sent: a body that is sent cannot be sent again.
func (b *replayedBody) shouldAsk() bool {
	return b != nil && !b.isWhole && b.request.GetBody == nil && b.length() > replayMax
}

// copies returns a function for http.Request.GetBody, nil if the body cannot be sent again.
func (b *replayedBody) copies() func() (io.ReadCloser, error) {
	if b.isWhole {
		return b.restart
	}
	return b.request.GetBody
}

type readCloser struct {
	io.Reader
	io.Closer
}

// unreadBody is the request's own body. An http.Transport closes it, too, if it has not reached the node; then it can still be sent.
type unreadBody struct{ *replayedBody }

func (b unreadBody) Read(p []byte) (int, error) {
	b.isSent.Store(true)
	return b.request.Body.Read(p)
}

func (b unreadBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isClosed = true
	if !b.isLastSend && !b.isSent.Load() {
		return nil
	}
	return b.request.Body.Close()
}

// release is called when the request will not be sent again.
func (b *replayedBody) release() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isLastSend = true
	if b.isClosed {
		_ = b.request.Body.Close()
	}
}
