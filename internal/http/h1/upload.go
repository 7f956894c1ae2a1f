package h1

import (
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

const (
	uploadPieceMax = 128 << 10
	// joinedChunkMax is the longest chunk that is copied behind its size. Only package net's own connections send three parts in one call.
	joinedChunkMax = bufferSize - 32
)

// upload sends a body while the response may already arrive.
type upload struct {
	upstream.BodySender
	connection *connection
	body       *upstream.Body

	allowed   chan struct{} // closed by 100 (Continue), or if the request does not wait for that
	allowOnce sync.Once
	responded atomic.Bool // the head of the response has arrived

	chunk     [3][]byte
	chunkSize [18]byte
}

func startUpload(c *connection, r *upstream.Request) *upload {
	u := &upload{connection: c, body: r.Body, allowed: make(chan struct{})}
	if !r.ExpectContinue {
		u.allow()
	}
	u.Prepare(r.Body)
	u.Start(u.send)
	return u
}

func (u *upload) allow() { u.allowOnce.Do(func() { close(u.allowed) }) }

func (u *upload) send() (sent bool) {
	if !u.awaitContinue() {
		return false
	}
	for piece, err := range u.Pieces(uploadPieceMax) {
		if err != nil {
			// The node must not mistake the part it has for the whole body. This also ends the wait for the response.
			_ = u.connection.Conn.Close()
			return false
		}
		if !u.write(piece) {
			return false
		}
	}
	if !u.Complete() {
		return false
	}
	sent = u.body.Length != wire.Chunked || u.flush(appendLastChunk(u.chunkSize[:0], u.body))
	u.awaitResponse(u.connection.request.ResponseTimeout)
	return sent
}

// awaitResponse sets the deadline for the head of the response, unless it has arrived. Reader and upload may race here:
// the later of the two calls extend.
func (u *upload) awaitResponse(timeout time.Duration) {
	if u.responded.Load() {
		return
	}
	_ = u.connection.SetReadDeadline(u.connection.request.DeadlineAfter(timeout))
	if u.responded.Load() {
		u.connection.extend()
	}
}

// awaitContinue waits until the body may be sent, and returns false if that is no longer wanted.
func (u *upload) awaitContinue() bool {
	timer := time.NewTimer(upstream.ContinueTimeout)
	defer timer.Stop()
	select {
	case <-u.allowed:
		return true
	case <-timer.C:
		return true
	case <-u.Stopped():
		return false
	}
}

// write sends a piece of the body, as a chunk if the body is chunked.
func (u *upload) write(piece []byte) bool {
	if u.body.Length != wire.Chunked {
		return u.flush(piece)
	}
	size := append(strconv.AppendInt(u.chunkSize[:0], int64(len(piece)), 16), '\r', '\n')
	if len(piece) <= joinedChunkMax {
		joined := responseBuffers.Get()
		defer responseBuffers.Put(joined)
		return u.flush(append(append(append((*joined)[:0], size...), piece...), '\r', '\n'))
	}
	u.chunk = [3][]byte{size, piece, []byte("\r\n")}
	u.extend()
	buffers := net.Buffers(u.chunk[:])
	_, err := buffers.WriteTo(u.connection.Conn)
	return u.checkWrite(err)
}

func (u *upload) flush(data []byte) bool {
	u.extend()
	_, err := u.connection.Conn.Write(data)
	return u.checkWrite(err)
}

// extend restarts the timeout for writing, and once the response has begun the one for reading too. Before that, only the
// client is waited for, not the node.
func (u *upload) extend() {
	if u.responded.Load() {
		u.connection.extend()
	} else {
		r := u.connection.request
		_ = u.connection.SetWriteDeadline(r.DeadlineAfter(r.StreamTimeout))
	}
}

// checkWrite reports whether a write succeeded. If not, the node may have sent a response that says why.
func (u *upload) checkWrite(err error) bool {
	if err != nil {
		u.awaitResponse(upstream.FinalReadTimeout)
	}
	return err == nil
}
