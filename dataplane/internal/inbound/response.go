package inbound

import (
	"bytes"
	"errors"
	"net"
	"os"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

// Limits on what is read of a request after its response was sent.
const (
	// discardMax is the longest rest of a body, in bytes, that is read so that the connection can be reused.
	discardMax = 256 << 10
	// lingerMax and lingerTimeout limit how much is read, in bytes, and for how long, before a connection is closed:
	// unread data would make the kernel reset it, and the client could lose the response. Many clients read that only
	// once they have sent their whole request.
	lingerMax     = 1 << 30
	lingerTimeout = 30 * time.Second
	// lingerSilence is how long the client may send nothing during that time.
	lingerSilence = 5 * time.Second
	// lingerSilenceHTTP2 is lingerSilence for requests in HTTP/2. The response ends only after it, and a client that has
	// stopped sending may wait for that.
	lingerSilenceHTTP2 = time.Second
	// rejectedTimeoutBusy is the shortest rejectedTimeout.
	rejectedTimeoutBusy = 500 * time.Millisecond
)

// rejectedTimeout returns how long a client that exceeds a limit on connections may take for each step towards its 503: the
// TLS handshake, the request in HTTP/2, and reading the response. These connections count for Config.Connections, so the
// time is short while more than half of that is in use.
func (s *Server) rejectedTimeout() time.Duration {
	limits := s.currentConfig()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns)+s.http2.extraStreams > limits.Connections/2 {
		return rejectedTimeoutBusy
	}
	return limits.HeadTimeout
}

// Send writes bytes of the response. If the client does not read them in time, the connection is reset, because the
// kernel would keep unsent data much longer.
func (c *Conn) Send(p []byte) error {
	c.writeMu.Lock()
	c.responded.Store(true)
	err := c.write(p)
	c.writeMu.Unlock()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.Abort()
	}
	return err
}

// IsPlainTCP reports whether the connection is plain TCP, which SendPipe needs.
func (c *Conn) IsPlainTCP() bool { return c.plain != nil }

// pipeSendMax is how many bytes SendPipe writes at once. The client must read them within StreamTimeout, like those of one
// Send.
const pipeSendMax = 64 << 10

// SendPipe is Send for the bytes in a pipe.
func (c *Conn) SendPipe(pipe *socket.Pipe) error {
	c.writeMu.Lock()
	c.responded.Store(true)
	var err error
	for pipe.Held() > 0 && err == nil {
		c.extendWriteDeadline()
		err = pipe.Drain(c.plain, pipeSendMax)
	}
	c.writeMu.Unlock()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.Abort()
	}
	return err
}

// SendInterim writes an interim response.
func (c *Conn) SendInterim(p []byte) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	return c.write(p)
}

// sendContinue sends 100 (Continue), unless the response has begun: the client would read it as a part of that.
func (c *Conn) sendContinue() error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if c.responded.Load() {
		return nil
	}
	return c.write([]byte("HTTP/1.1 100 Continue\r\n\r\n"))
}

func (c *Conn) extendWriteDeadline() {
	c.writeDeadline.extend(c.Conn.SetWriteDeadline, c.server.currentConfig().StreamTimeout)
}

func (c *Conn) write(p []byte) error {
	c.extendWriteDeadline()
	if c.plain != nil {
		return c.plain.Send(p)
	}
	_, err := c.Conn.Write(p)
	return err
}

// Hijack returns the connection for use with another protocol, and the bytes that have been read from it. The caller
// may use it until the request's handler returns; then the server closes it.
func (c *Conn) Hijack() (socket net.Conn, early []byte) {
	c.closing = true
	early = bytes.Clone(c.in.buffered())
	c.in.start = c.in.end
	_ = c.Conn.SetDeadline(time.Time{})
	return c.Conn, early
}

// ShouldKeepAlive reports whether the connection stays open after this response. If not, the response should have
// "Connection: close". What is left of the body must be known to be short.
func (c *Conn) ShouldKeepAlive() bool {
	if c.server.draining.Load() {
		c.closing = true
	}
	return c.canKeepAlive()
}

// canKeepAlive does not consider whether the server drains. If the response did not say that the connection closes, the
// client may have sent its next request.
func (c *Conn) canKeepAlive() bool {
	if c.closing || c.fault != nil || !c.head.ShouldKeepAlive() || c.body.awaitsContinue {
		return false
	}
	return 0 <= c.body.left && c.body.left <= discardMax
}

// DisableKeepAlive makes the server close the connection after this response.
func (c *Conn) DisableKeepAlive() { c.closing = true }

// Abort resets the connection, so that a client that reads until the connection ends does not accept the response as
// complete.
func (c *Conn) Abort() {
	c.closing = true
	socket := c.socket()
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	_ = socket.Close()
}

// socket returns the connection below TLS and the PROXY protocol. Closing it sends no TLS close_notify alert, which
// could block.
func (c *Conn) socket() net.Conn {
	socket := c.Conn
	for {
		wrapper, ok := socket.(interface{ NetConn() net.Conn })
		if !ok {
			return socket
		}
		socket = wrapper.NetConn()
	}
}

// InterruptRead makes reads of the body fail, also one in progress. No further request is read.
func (c *Conn) InterruptRead() {
	c.closing = true
	c.interrupted.Store(true)
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0))
}

// finish ends a request after its response. It reports whether the connection can be reused.
func (c *Conn) finish() bool {
	if !c.canKeepAlive() || !c.body.discard() {
		if c.body.left != 0 || c.fault != nil || c.in.start < c.in.end {
			c.linger()
		}
		return false
	}
	c.headReceived = false
	c.release()
	c.busy.Store(false)
	return true
}

// close closes the connection and returns its buffers.
func (c *Conn) close() {
	_ = c.Conn.Close()
	c.in.start, c.in.end = 0, 0
	c.release()
}

// linger closes the sending side and discards what the client still sends, within limits.
func (c *Conn) linger() {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok || c.isStream && c.body.awaitsContinue || half.CloseWrite() != nil {
		return
	}
	timeout, silence := lingerTimeout, min(lingerSilence, c.server.currentConfig().StreamTimeout)
	if c.isStream {
		silence = min(silence, lingerSilenceHTTP2)
	}
	if errors.Is(c.fault, ErrTooManyFromAddress) || errors.Is(c.fault, ErrTooManyClients) {
		timeout = c.server.rejectedTimeout()
	}
	buffer := c.server.buffers.Get()
	defer c.server.buffers.Put(buffer)
	end := time.Now().Add(timeout)
	for size := 0; size < lingerMax; {
		_ = c.Conn.SetReadDeadline(earlier(time.Now().Add(silence), end))
		n, err := c.Conn.Read(*buffer)
		if err != nil {
			return
		}
		size += n
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
