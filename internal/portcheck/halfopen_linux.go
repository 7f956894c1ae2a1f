package portcheck

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// leaveHalfOpen makes a socket delay the last ACK of its handshake, and send a reset when it is closed.
func leaveHalfOpen(_, _ string, socket syscall.RawConn) error {
	var failure error
	err := socket.Control(func(fd uintptr) {
		failure = errors.Join(
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0),
			unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}),
		)
	})
	return errors.Join(err, os.NewSyscallError("setsockopt", failure))
}
