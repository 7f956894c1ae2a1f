package socket

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Undelivered returns how many written bytes the peer's host has not acknowledged. It is 0 for a connection that is closed or has no socket.
func Undelivered(conn net.Conn) (count int) {
	socketConn, hasSocket := Underlying(conn).(syscall.Conn)
	if !hasSocket {
		return 0
	}
	if raw, err := socketConn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { count, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	return count
}
