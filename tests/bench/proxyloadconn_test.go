//go:build bench && linux

package bench

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

func (s loadSpec) dial() (net.Conn, error) {
	dialer := &net.Dialer{Timeout: responseWait}
	if !s.TLS {
		return dialer.Dial("tcp", s.Address)
	}
	protocol := "http/1.1"
	if s.Streams > 0 {
		protocol = "h2"
	}
	return tls.DialWithDialer(dialer, "tcp", s.Address, &tls.Config{ServerName: "bench.example", InsecureSkipVerify: true, NextProtos: []string{protocol}})
}

// loadConn is the connection of a client, reopened when it was closed.
type loadConn struct {
	load     *load
	conn     net.Conn
	deadline time.Time
	buffer   []byte
}

func (c *loadConn) close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn = nil
}

// ask sends a request and reads the complete response.
func (c *loadConn) ask(request []byte) error {
	err := c.try(request)
	if err != nil || c.load.spec.New {
		c.close()
	}
	return err
}

func (c *loadConn) try(request []byte) error {
	isNew := c.conn == nil
	if isNew {
		conn, err := c.load.spec.dial()
		if err != nil {
			return err
		}
		c.conn, c.deadline = conn, time.Time{}
	}
	if now := time.Now(); c.deadline.Sub(now) < responseWait/2 {
		c.deadline = now.Add(responseWait)
		_ = c.conn.SetDeadline(c.deadline)
	}
	if c.load.spec.WebSocket {
		return c.echo(request, isNew)
	}
	if _, err := c.conn.Write(request); err != nil {
		return err
	}
	if len(c.load.upload) > 0 {
		if _, err := c.conn.Write(c.load.upload); err != nil {
			return err
		}
	}
	return c.readResponse("HTTP/1.1 200", c.load.spec.Size)
}

// echo sends a message of less than 126 bytes and reads it back. On a new connection, it first opens a WebSocket with the request's key.
func (c *loadConn) echo(request []byte, isNew bool) error {
	if isNew {
		_, fields, _ := bytes.Cut(request, []byte("\r\n"))
		const upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
		if _, err := fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\n%s\r\n%s", echoPath, upgrade, fields); err != nil {
			return err
		}
		if err := c.readResponse("HTTP/1.1 101", 0); err != nil {
			return err
		}
	}
	const finalBinary = 0x82
	frame := c.buffer[:2+c.load.spec.Size]
	frame[0], frame[1] = finalBinary, byte(c.load.spec.Size)
	if _, err := c.conn.Write(frame); err != nil {
		return err
	}
	_, err := io.ReadFull(c.conn, frame)
	return err
}

func (c *loadConn) readResponse(start string, size int) error {
	n, end := 0, -1
	for end < 0 {
		more, err := c.conn.Read(c.buffer[n:])
		n += more
		if end = bytes.Index(c.buffer[:n], []byte("\r\n\r\n")); end < 0 && err != nil {
			return err
		}
	}
	if head := string(c.buffer[:min(n, 12)]); head != start {
		return fmt.Errorf("an answer begins with %q", head)
	}
	want := end + len("\r\n\r\n") + size
	for n < want {
		more, err := c.conn.Read(c.buffer)
		if n += more; err != nil && (n != want || !errors.Is(err, io.EOF)) {
			return err
		}
	}
	if n != want {
		return fmt.Errorf("an answer of %d bytes, not %d", n, want)
	}
	return nil
}
