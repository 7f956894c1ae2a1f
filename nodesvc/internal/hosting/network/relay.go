package network

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	bufferSize = 16 << 10 // bytes, for each direction
	// The delay between two checks whether a program still waits for a reply doubles from checkDelayMin to checkDelayMax.
	checkDelayMin, checkDelayMax = 100 * time.Millisecond, 5 * time.Second
	// stallTime is how long a host may take no byte of a connection that the program has closed. The relay ends within twice that time.
	stallTime = 30 * time.Second
)

// relay copies between a program's connection and that to the other host. TCP does not say whether the program has closed its socket,
// or has only ended its own direction. So the relay asks the kernel, and does not depend on a host that hangs.
type relay struct {
	inner, outer *net.TCPConn
	hasClosed    func() bool // reports whether the program has closed its socket
	stallTime    time.Duration
	isBroken     atomic.Bool
}

// run returns when both directions have ended, or when all is sent and the program receives no more. running ends with the program.
func (r *relay) run(running context.Context) {
	received := make(chan struct{})
	go func() {
		defer close(received)
		r.copy(r.inner, r.outer, r.inner.Write)
	}()
	r.copy(r.outer, r.inner, r.send)
	r.awaitReply(running, received)
	if r.isBroken.Load() {
		reset(r.outer)
	}
	_ = r.outer.Close() // the kernel still delivers what it has
	<-received
}

// copy passes on bytes, and how they end: a stream that was broken must not look complete. If the receiver takes no more, the
// other direction still passes on its last reply.
func (r *relay) copy(to, from *net.TCPConn, write func([]byte) (int, error)) {
	buffer := make([]byte, bufferSize) // io.Copy would take a pipe for each direction
	for {
		size, err := from.Read(buffer)
		if err == io.EOF && !r.isBroken.Load() {
			_ = to.CloseWrite()
			return
		} else if err != nil {
			reset(to)
			return
		}
		if _, err := write(buffer[:size]); err != nil {
			r.isBroken.Store(true) // the kernel reports a reset only once, so the reader of that connection gets a plain end
			return
		}
	}
}

// send writes to the other host. Linux wakes a writer only when much of its buffer is free, so only a second try shows that none is.
func (r *relay) send(data []byte) (sent int, err error) {
	for isRetry := false; ; isRetry = true {
		_ = r.outer.SetWriteDeadline(time.Now().Add(r.stallTime))
		size, err := r.outer.Write(data[sent:])
		sent += size
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return sent, err
		}
		if isRetry && size == 0 && r.hasClosed() {
			return sent, err
		}
	}
}

// awaitReply returns when the reply has been received, or cannot be.
func (r *relay) awaitReply(running context.Context, received <-chan struct{}) {
	for delay := checkDelayMin; ; delay = min(2*delay, checkDelayMax) {
		select {
		case <-received:
			return
		case <-running.Done():
			return
		case <-time.After(delay):
		}
		if r.hasClosed() {
			return
		}
	}
}
