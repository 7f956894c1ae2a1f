package inbound

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"time"
)

// A client without TLS chooses HTTP/2 by beginning with its preface (RFC 9113, section 3.3). The preface begins like a malformed head of
// HTTP/1.1, so the server looks for it only after that error, and other requests pay nothing.

// prefaceHead is the part of the preface that looks like a head.
const prefaceHead = "PRI * HTTP/2.0\r\n\r\n"

// frameBuffer is how many bytes are read at a time for small frames. TLS has a buffer of its own.
const frameBuffer = 4 << 10

// hasPreface reports whether the head that could not be parsed begins HTTP/2. A later head never does: a proxy in front could pass
// it on, and would not see the requests after it.
func (c *Conn) hasPreface() bool {
	isFirstHead := c.headReceived && c.disconnect.request.Load() == 1
	if !isFirstHead || c.IsTLS() {
		return false
	}
	return string((*c.in.data)[c.in.headEnd-int(c.received):c.in.headEnd]) == prefaceHead
}

// switchToHTTP2 makes the Conn one that carries streams, and returns a connection that is read from the preface on.
func (c *Conn) switchToHTTP2() net.Conn {
	early := append([]byte(prefaceHead), c.in.buffered()...)
	c.in.start, c.fault, c.headReceived = c.in.end, nil, false
	c.release()
	c.disconnect.watched.Store(c.disconnect.request.Load()) // the reader of the frames sees a disconnect
	c.busy.Store(false)
	_ = c.Conn.SetDeadline(time.Time{})
	return &rewoundConn{Conn: c.Conn, reader: bufio.NewReaderSize(io.MultiReader(bytes.NewReader(early), c.Conn), frameBuffer)}
}

// rewoundConn is a connection whose first bytes are read once more.
type rewoundConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c *rewoundConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// NetConn returns the connection itself.
func (c *rewoundConn) NetConn() net.Conn { return c.Conn }
