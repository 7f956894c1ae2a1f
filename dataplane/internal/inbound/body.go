package inbound

import (
	"io"
	"time"

	"github.com/stead-io/stead/internal/http/wire"
)

// body reads the decoded body of the current request. If the connection ends before the body does, Read returns an error.
type body struct {
	conn           *Conn
	left           int64 // bytes to come, or wire.Chunked
	chunks         wire.Chunks
	awaitsContinue bool // the client waits for 100 (Continue)
	rate           bodyRate
	quiet          time.Duration // see Conn.AllowQuietBody
}

func (b *body) Read(p []byte) (int, error) {
	for {
		if b.left == 0 {
			return 0, io.EOF
		}
		if b.conn.fault != nil {
			return 0, b.conn.fault
		}
		n, err := b.read(p)
		if n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}

// Trailers returns the trailer lines to forward, once the body was read to its end.
func (b *body) Trailers() []byte {
	return wire.AppendTrailers(nil, b.chunks.Trailers(), &b.conn.head.Head)
}

// read reads more of the body. It returns 0 bytes if only framing arrived.
func (b *body) read(p []byte) (int, error) {
	if b.conn.in.start == b.conn.in.end {
		if err := b.beforeRead(); err != nil {
			return 0, err
		}
		if b.left > 0 {
			return b.readPlain(p)
		}
		if n, err := b.conn.fill(); n == 0 {
			return 0, b.conn.fail(readError(err))
		}
	}
	if b.left > 0 {
		n := copy(p, b.conn.in.buffered()[:min(int64(b.conn.in.end-b.conn.in.start), b.left)])
		b.conn.in.start += n
		b.count(n)
		return n, nil
	}
	return b.readChunks(p)
}

// beforeRead prepares for a wait. Before the first one it sends 100 (Continue), if the client waits for that.
func (b *body) beforeRead() error {
	if b.awaitsContinue {
		b.awaitsContinue = false
		if err := b.conn.sendContinue(); err != nil {
			return b.conn.fail(readError(err))
		}
	}
	b.conn.readDeadline.extend(b.conn.Conn.SetReadDeadline, max(b.quiet, b.conn.server.currentConfig().StreamTimeout))
	if b.conn.interrupted.Load() {
		return b.conn.fail(ErrInterrupted)
	}
	return nil
}

// readPlain reads bytes of a body of known length directly into p.
func (b *body) readPlain(p []byte) (int, error) {
	n, err := b.readMeasured(p[:min(int64(len(p)), b.left)])
	if n == 0 && len(p) > 0 {
		return 0, b.conn.fail(readError(err))
	}
	b.count(n)
	return n, nil
}

// count counts bytes of a body of known length.
func (b *body) count(n int) {
	b.left -= int64(n)
	b.conn.received += int64(n)
}

// readChunks decodes the buffered chunks. One call decodes as many as fit into p, so that small chunks cost no more
// than long ones.
func (b *body) readChunks(p []byte) (n int, err error) {
	for n < len(p) && b.conn.in.start < b.conn.in.end && b.left != 0 {
		unread := b.conn.in.buffered()
		consumed, piece, err := b.chunks.Next(unread[:min(len(unread), len(p)-n)])
		b.conn.in.start += consumed
		b.conn.received += int64(consumed)
		if err != nil {
			return n, b.failAfter(n, err)
		}
		n += copy(p[n:], piece)
		if b.chunks.Done() {
			if err := wire.CheckTrailers(b.chunks.Trailers(), b.conn.server.initialConfig.AllowTrailer); err != nil {
				return n, b.failAfter(n, err)
			}
			b.left = 0
		}
	}
	return n, nil
}

// failAfter records a fault. If n bytes were decoded before it, they are returned first, and the next Read returns the
// fault.
func (b *body) failAfter(n int, err error) error {
	if err = b.conn.fail(err); n > 0 {
		return nil
	}
	return err
}

// discard reads the rest of the body.
func (b *body) discard() bool {
	if b.left != 0 {
		if _, err := io.Copy(io.Discard, b); err != nil {
			return false
		}
	}
	return b.left == 0
}
