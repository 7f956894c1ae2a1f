//go:build !linux

package portcheck

import "syscall"

// leaveHalfOpen does nothing: only Linux can delay the last ACK of a handshake.
func leaveHalfOpen(string, string, syscall.RawConn) error { return nil }
