package socket

import "net"

// ResetOnClose makes Close reset a TCP connection: the kernel then drops what it has not delivered yet. Otherwise it keeps
// trying after Close, so that a request can arrive long after its sender has given it up.
func ResetOnClose(conn net.Conn) { setLinger(conn, 0) }

// DeliverOnClose undoes ResetOnClose.
func DeliverOnClose(conn net.Conn) { setLinger(conn, -1) }

func setLinger(conn net.Conn, seconds int) {
	if tcp, ok := Underlying(conn).(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(seconds)
	}
}

// Resetter is a connection that Close resets; see ResetOnClose.
type Resetter struct{ net.Conn }

// Close resets the connection.
func (r Resetter) Close() error {
	ResetOnClose(r.Conn)
	return r.Conn.Close()
}
