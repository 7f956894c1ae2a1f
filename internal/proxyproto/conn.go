// Package proxyproto reads and writes the PROXY protocol, versions 1 and 2: a header with which a proxy that forwards connections
// reports who opened each (https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt).
//
// It owns the header, from the first byte of a connection to where TLS or HTTP begins, and the client address in it. It
// does not decide which peers may send one. Its invariant: no byte is returned before a complete, well-formed header, and a
// connection without one is closed.
//
// It does not use pires/go-proxyproto, which accepts a wrong checksum and a TLV that is cut off, and refuses a header of version 1 that
// arrives in pieces.
package proxyproto

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Config of connections. All fields must be set.
type Config struct {
	// Timeout bounds the arrival of the header, from when the connection was accepted.
	Timeout time.Duration
	// Failed is called for each connection that is closed because no valid header arrived in time. It is not called for
	// connections that the peer closed before it sent a byte.
	Failed func(*Conn, error)
}

// Conn is a connection that begins with a header. The first Read reads it, and RemoteAddr returns its client address
// from then on. Only one goroutine may read at a time.
type Conn struct {
	net.Conn
	config Config

	header     Header
	headerDone bool   // it was read, or fault is set
	unread     []byte // before headerDone: the header so far; after it: data that arrived with the header
	fault      error  // returned by all reads
	client     atomic.Pointer[net.TCPAddr]

	mu             sync.Mutex
	headerDeadline time.Time // zero once the header was read
	readDeadline   time.Time // as set by the caller
}

// New returns a Conn for a connection that was just accepted.
func New(socket net.Conn, config Config) *Conn {
	c := &Conn{Conn: socket, config: config, headerDeadline: time.Now().Add(config.Timeout)}
	_ = socket.SetReadDeadline(c.headerDeadline)
	return c
}

// Read reads what follows the header.
func (c *Conn) Read(p []byte) (int, error) {
	if !c.headerDone {
		if err := c.readHeader(); err != nil {
			return 0, err
		}
	}
	switch {
	case c.fault != nil:
		return 0, c.fault
	case len(c.unread) > 0:
		n := copy(p, c.unread)
		if c.unread = c.unread[n:]; len(c.unread) == 0 {
			c.unread = nil
		}
		return n, nil
	default:
		return c.Conn.Read(p)
	}
}

// Detach reads the header, and waits for nothing after it. It returns the bytes that arrived with the header; the caller reads further ones from
// NetConn. It is called in place of the first Read.
func (c *Conn) Detach() (header Header, early []byte, err error) {
	err = c.readHeader()
	return c.header, c.unread, err
}

// readHeader reads the rest of the header. If the caller's deadline expires before the header's, the next call continues.
func (c *Conn) readHeader() error {
	if c.unread == nil {
		c.unread = make([]byte, 0, LengthMax)
	}
	for {
		n, err := c.Conn.Read(c.unread[len(c.unread):cap(c.unread)])
		c.unread = c.unread[:len(c.unread)+n]
		header, length, malformed := Parse(c.unread)
		switch {
		case len(c.unread) > 0 && malformed == nil:
			c.setHeader(header, length)
			return nil
		case len(c.unread) > 0 && !errors.Is(malformed, ErrShort):
			return c.fail(malformed)
		case err == io.EOF && len(c.unread) == 0:
			return c.fail(err)
		case errors.Is(err, os.ErrDeadlineExceeded) && time.Now().Before(c.headerDeadline):
			return err
		case err != nil:
			return c.fail(fmt.Errorf("cannot read the PROXY header: %w", err))
		}
	}
}

// fail closes a connection without a valid header. After io.EOF the peer had only tested whether the port is open.
func (c *Conn) fail(err error) error {
	c.headerDone, c.unread, c.fault = true, nil, err
	if err != io.EOF {
		c.config.Failed(c, err)
	}
	_ = c.Conn.Close()
	return err
}

func (c *Conn) setHeader(header Header, length int) {
	c.header, c.headerDone, c.unread = header, true, append([]byte(nil), c.unread[length:]...)
	if header.Source.IsValid() {
		c.client.Store(net.TCPAddrFromAddrPort(header.Source))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.headerDeadline = time.Time{}
	_ = c.Conn.SetReadDeadline(c.readDeadline)
}

// RemoteAddr returns the client address in the header. Before the header was read, or if it has none, it returns the peer's
// address.
func (c *Conn) RemoteAddr() net.Addr {
	if client := c.client.Load(); client != nil {
		return client
	}
	return c.Conn.RemoteAddr()
}

// NetConn returns the underlying connection.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// RawRemoteAddr returns the address of the peer, which sent the header.
func (c *Conn) RawRemoteAddr() net.Addr { return c.Conn.RemoteAddr() }

// SetReadDeadline sets the deadline of Read. It does not extend the time that the peer has for the header.
func (c *Conn) SetReadDeadline(at time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = at
	if !c.headerDeadline.IsZero() && (at.IsZero() || at.After(c.headerDeadline)) {
		at = c.headerDeadline
	}
	return c.Conn.SetReadDeadline(at)
}

// SetDeadline sets the deadlines of Read and Write.
func (c *Conn) SetDeadline(at time.Time) error {
	return errors.Join(c.SetReadDeadline(at), c.SetWriteDeadline(at))
}

// CloseWrite closes the sending side, if the underlying connection can do that.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// SetLinger sets how long unsent data is kept after Close, as net.TCPConn.SetLinger does.
func (c *Conn) SetLinger(seconds int) error {
	if socket, ok := c.Conn.(interface{ SetLinger(int) error }); ok {
		return socket.SetLinger(seconds)
	}
	return errors.ErrUnsupported
}
