package forward

import (
	"errors"

	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
)

const (
	// SpliceMin is the shortest body, in bytes, that is spliced.
	SpliceMin = 256 << 10
	// spliceLeave is how many bytes at the end of the body are copied as usual: the connection to the node is free again
	// before the client receives them.
	spliceLeave = batchSize
)

// spliceable is a response whose body the kernel can move from socket to socket. Responses of h1 over plain TCP are.
type spliceable interface {
	// SpliceLeft returns how many bytes of the body are still to come, or 0 if they cannot be spliced.
	SpliceLeft() int64
	// Splice waits for some of them and moves at most sizeMax bytes into a pipe.
	Splice(into *socket.Pipe, sizeMax int64) error
}

// splice has the kernel move most of a long body from the node's connection to the client's if both are plain TCP: copying
// it would be most of the cost of such a response. The caller relays what is left as usual.
func (w *responseWriter) splice(response upstream.Response) error {
	source, ok := response.(spliceable)
	if !ok || source.SpliceLeft() < SpliceMin || !w.conn.IsPlainTCP() {
		return nil
	}
	pipe := w.handler.pipes.Get()
	if pipe == nil {
		return nil
	}
	defer w.handler.pipes.Put(pipe)
	for response.Ready() { // these bytes arrived together with the head
		piece, err := response.Next()
		if err != nil {
			return err
		}
		w.appendPiece(piece, byLength)
	}
	if err := w.flush(); err != nil {
		return err
	}
	for source.SpliceLeft() > spliceLeave {
		err := source.Splice(pipe, source.SpliceLeft()-spliceLeave)
		if errors.Is(err, socket.ErrSpliceUnsupported) {
			return nil
		}
		if err != nil {
			return err
		}
		w.attempt.advance()
		moved := int64(pipe.Held())
		if err := w.conn.SendPipe(pipe); err != nil {
			return err
		}
		w.sent += moved
	}
	return nil
}
