package socket

import (
	"net"
	"time"
)

// keepAliveProbes is how many probes the kernel sends at most before it closes a connection.
const keepAliveProbes = 6

// SetKeepAlive makes the kernel close a TCP connection on which nothing arrives if the peer's host does not respond for about
// the timeout. The timeout should be that of SetUserTimeout: with that option, one lost probe would close the connection if
// the probes began later. The kernel counts in seconds.
func SetKeepAlive(conn net.Conn, timeout time.Duration) {
	if tcp, ok := Underlying(conn).(interface {
		SetKeepAliveConfig(net.KeepAliveConfig) error
	}); ok {
		between := KeepAliveInterval(timeout)
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: between, Interval: between, Count: keepAliveProbes})
	}
}

// KeepAliveInterval returns the time between two probes that SetKeepAlive sets for a timeout.
func KeepAliveInterval(timeout time.Duration) time.Duration {
	between := max(timeout/(keepAliveProbes+1), time.Second)
	return (between + time.Second - 1).Truncate(time.Second)
}
