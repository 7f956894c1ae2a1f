//go:build !linux

package socket

import "net"

// Undelivered returns 0: this platform does not tell.
func Undelivered(net.Conn) int { return 0 }
