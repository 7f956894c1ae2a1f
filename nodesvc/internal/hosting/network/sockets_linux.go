package network

import (
	"cmp"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

func socketPair() ([2]int, error) {
	return unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
}

// replaceSocket is the Control of a net.Dialer or net.ListenConfig. It puts a socket of the sandbox's network in the place of a new one.
func (r *reaperSockets) replaceSocket(network, _ string, socket syscall.RawConn) error {
	domain, kind := byte(unix.AF_INET), byte(unix.SOCK_STREAM)
	if strings.HasSuffix(network, "6") {
		domain = unix.AF_INET6
	}
	if strings.HasPrefix(network, "udp") {
		kind = unix.SOCK_DGRAM
	}
	inner, err := r.ask(domain, kind, 0)
	if err != nil {
		return err
	}
	defer unix.Close(inner)
	return control(socket, func(outer int) error { return unix.Dup3(inner, outer, unix.O_CLOEXEC) })
}

// replaceByTransparent is replaceSocket for a listener that accepts connections to other addresses than its own.
func (r *reaperSockets) replaceByTransparent(network, address string, socket syscall.RawConn) error {
	if err := r.replaceSocket(network, address, socket); err != nil {
		return err
	}
	return control(socket, func(descriptor int) error { return unix.SetsockoptInt(descriptor, unix.SOL_IP, unix.IP_TRANSPARENT, 1) })
}

// replaceByBound is replaceSocket for a dialer with a local address. connect picks the port, so that a closed connection does not block it.
func (r *reaperSockets) replaceByBound(network, address string, socket syscall.RawConn) error {
	if err := r.replaceSocket(network, address, socket); err != nil {
		return err
	}
	return control(socket, func(descriptor int) error {
		return unix.SetsockoptInt(descriptor, unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	})
}

func control(socket syscall.RawConn, do func(descriptor int) error) error {
	var result error
	err := socket.Control(func(descriptor uintptr) { result = do(int(descriptor)) })
	return cmp.Or(err, result)
}
