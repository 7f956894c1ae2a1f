package tunnel

import (
	"errors"
	"io"
	"math"
	"os"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

const (
	// spliceMin is the fewest bytes that are worth a splice. After a shorter piece, the tunnel copies again.
	spliceMin = 8 << 10
	// pipeWaitMax is how long a direction waits for data with a pipe, which takes two file descriptors.
	pipeWaitMax = time.Second
)

var (
	errEnded = errors.New("the tunnel was ended")
	errWrite = errors.New("cannot write")
)

// copy copies bytes from one side to the other. It returns io.EOF when from has closed its side, errEnded when the tunnel was
// ended, errWrite when to has failed, and another error when from has.
func (t *Tunnel) copy(to, from *stream, frames *frameTracker) error {
	err := t.writeAll(to, from.Early, frames)
	if err != nil {
		return err
	}
	from.Early = nil
	maySplice := t.pipes != nil && frames == nil && from.plain != nil && to.plain != nil
	for err = t.awaitUntilIdle(from); err == nil; {
		var data []byte
		data, err = from.receive()
		writeErr := t.writeAll(to, data, frames)
		from.release()
		if writeErr != nil {
			return writeErr
		}
		if maySplice && len(data) == bufferMax && err == nil {
			err = t.splice(to, from)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = t.awaitUntilIdle(from)
		}
	}
	if _, ended := t.ended(); ended && err != errWrite {
		return errEnded // the error of the read may be a consequence of End
	}
	if err != io.EOF {
		t.markBroken()
	}
	return err
}

// splice lets the kernel move bytes for as long as they arrive in bulk. It returns errWrite, or the error of a read.
func (t *Tunnel) splice(to, from *stream) error {
	pipe := t.pipes.Get()
	if pipe == nil {
		return nil
	}
	defer t.pipes.Put(pipe)
	if err := t.await(from, pipeWaitMax); err != nil {
		return err
	}
	for {
		n, err := pipe.Fill(from.plain, math.MaxInt64)
		if err == io.EOF || errors.Is(err, socket.ErrSpliceUnsupported) {
			return nil // a read tells the end from urgent data, at which a splice stops too
		}
		if err != nil {
			return err
		}
		t.touch(to)
		err = pipe.Drain(to.plain, n)
		to.count(n - pipe.Held())
		if err != nil {
			return t.writeFailed(err)
		}
		if n < spliceMin {
			return nil
		}
	}
}

// awaitUntilIdle lets reads wait until the tunnel has been idle for too long.
func (t *Tunnel) awaitUntilIdle(from *stream) error { return t.await(from, math.MaxInt64) }

// await sets the read deadline to the time at which the tunnel will have been idle for too long, or for limit. If it has been idle for too
// long, await ends the tunnel and returns errEnded. It is called when the previous deadline has passed, not after each read, because
// that would cost more.
func (t *Tunnel) await(from *stream, limit time.Duration) error {
	t.mu.Lock()
	idle := time.Since(t.last)
	switch {
	case t.reason != nil:
		t.mu.Unlock()
		return errEnded
	case idle < t.idle:
		defer t.mu.Unlock()
		return from.Conn.SetReadDeadline(t.last.Add(min(t.idle, limit)))
	}
	t.mu.Unlock()
	t.End(Idle)
	return errEnded
}

// writeAll writes data. If that takes longer than the idle timeout, the tunnel ends.
func (t *Tunnel) writeAll(to *stream, data []byte, frames *frameTracker) error {
	if len(data) == 0 {
		return nil
	}
	t.touch(to)
	n, err := to.write(data)
	if n == 0 && to == &t.client && errors.Is(err, os.ErrDeadlineExceeded) {
		if _, ended := t.ended(); ended {
			err = t.writeFinal(data)
		}
	}
	if err != nil {
		return t.writeFailed(err)
	}
	if frames != nil {
		frames.advance(data)
	}
	return nil
}

// writeFailed returns errWrite.
func (t *Tunnel) writeFailed(err error) error {
	t.markBroken()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.End(Closed)
	}
	return errWrite
}

// markBroken records that bytes were lost.
func (t *Tunnel) markBroken() { t.isBroken.Store(t.passesResets) }

// touch records that bytes have arrived, and extends the deadline for writing them to the other side.
func (t *Tunnel) touch(to *stream) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = time.Now()
	if to == &t.client {
		t.heard = t.last
	}
	if t.reason == nil && to.writeDeadline.Sub(t.last) < t.idle/2 {
		to.writeDeadline = t.last.Add(t.idle)
		_ = to.Conn.SetWriteDeadline(to.writeDeadline)
	}
}
