// Package portcheck finds out whether a TCP port is open, without giving its server a connection.
//
// Servers hold a connection without a word against its sender: MariaDB and MySQL block a host after 100 of them in a row, and others log
// each one. So on Linux, a check resets the connection in place of the handshake's last ACK, as HAProxy does. The server's kernel then
// forgets the connection before the server can accept it. The server still gets it on other systems, through a Dialer of the Security, and
// if the process pauses for longer than the kernel holds back the ACK, which is 200 ms.
//
// The package does not own when ports are checked, or what the result means.
package portcheck

import (
	"context"
	"net"

	"github.com/stead-io/stead/api/transport"
)

// Run returns nil if host:port takes connections, and otherwise the error of dialing. It sends no data, and makes no TLS handshake.
func Run(ctx context.Context, security transport.Security, address string) error {
	conn, err := dial(ctx, security, address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err
}

func dial(ctx context.Context, security transport.Security, address string) (net.Conn, error) {
	if security.Dialer != nil {
		return security.Dialer.DialContext(ctx, "tcp", address)
	}
	dialer := net.Dialer{Timeout: transport.DialTimeout, Control: leaveHalfOpen}
	return security.Resolver.Dial(ctx, address, func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})
}
