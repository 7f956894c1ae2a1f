package mux

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/muxframes"
	"github.com/stead-io/stead/internal/http/wire"
)

// upgradeHeadMax is the longest head, in bytes, of the response to an upgrade.
const upgradeHeadMax = 8 << 10

// errDeclined means that the node speaks HTTP/1.1 but not stead-mux.
var errDeclined = errors.New("the node declined to upgrade")

// dial connects to the node and upgrades the connection.
func (n *node) dial() (*muxConn, error) {
	ctx, cancel := context.WithTimeout(n.transport.ctx, upgradeTimeout)
	defer cancel()
	socket, err := n.transport.config.Dial(ctx, n.target)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", n.target.Address, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	early, err := upgrade(socket, api.HostPort(n.target.Address))
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	c := newMuxConn(socket, early)
	hello, err := c.reader.Next()
	switch {
	case err == nil && hello.Type != muxframes.TypeHello:
		err = muxframes.ErrHello
	case err == nil && !stop():
		err = ctx.Err() // the connection's deadline is in the past, or about to be
	}
	if err != nil {
		c.fail(err)
		return nil, fmt.Errorf("cannot exchange hello with %s: %w", n.target.Address, err)
	}
	c.exchangeHello(hello.Limits)
	return c, nil
}

// upgrade requests stead-mux and returns what was read after the head of the response.
func upgrade(socket net.Conn, address string) (early []byte, err error) {
	request := "GET " + muxframes.Path + " HTTP/1.1\r\nHost: " + address + "\r\nConnection: Upgrade\r\nUpgrade: " + muxframes.Protocol +
		"\r\n" + api.HeaderMux + ": 1\r\n\r\n"
	if _, err := io.WriteString(socket, request); err != nil {
		return nil, fmt.Errorf("cannot request upgrade: %w", err)
	}
	buffer := make([]byte, upgradeHeadMax)
	end, length := 0, 0
	for length == 0 {
		if end == len(buffer) {
			return nil, errDeclined
		}
		n, err := socket.Read(buffer[end:])
		if end += n; n == 0 && err != nil {
			return nil, fmt.Errorf("cannot read response to upgrade: %w", err)
		}
		length = wire.HeadLength(buffer[:end])
	}
	if !isAccepted(buffer[:length]) {
		return nil, errDeclined
	}
	return buffer[length:end], nil
}

func isAccepted(head []byte) bool {
	var response wire.Response
	if response.Parse(head) != nil || response.Status != 101 {
		return false
	}
	for i := range response.Fields {
		if field := &response.Fields[i]; field.Kind == wire.Upgrade {
			return wire.EqualFold(field.Value, muxframes.Protocol)
		}
	}
	return false
}
