package peer

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api/transport"
)

const unsentMax = 128 << 10 // bytes

// control calls f with the socket below a connection. It returns false if there is none.
func control(conn net.Conn, f func(fd int)) bool {
	tcp, ok := transport.RawConn(conn).(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { f(int(fd)) }) == nil
}

// setSocketOptions limits how much unsent data the kernel buffers. The rest stays in the queue, where urgent frames overtake bulk
// frames. If it fails, urgent frames are delayed longer.
func setSocketOptions(conn net.Conn) {
	control(conn, func(fd int) { _ = syscall.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMax) })
}

// linkOf returns the state of a connection's link; known is false if the kernel does not say.
func linkOf(conn net.Conn) (l link, known bool) {
	control(conn, func(fd int) {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err != nil {
			return
		}
		known = true
		l = link{
			unacked:   int(info.Notsent_bytes) + int(info.Unacked)*int(info.Snd_mss),
			rate:      float64(info.Delivery_rate),
			roundTrip: time.Duration(info.Min_rtt) * time.Microsecond,
		}
	})
	return l, known
}
