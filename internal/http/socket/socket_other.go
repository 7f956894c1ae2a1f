//go:build !linux || !(amd64 || arm64)

package socket

import "net"

// newGoSocket returns nil on this system: callers use the net.Conn.
func newGoSocket(net.Conn) Socket { return nil }
