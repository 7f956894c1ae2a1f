package network

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// These are from sock_diag(7).
const (
	listeningState = 10 // TCP_LISTEN
	inodeOffset    = 68 // idiag_inode in inet_diag_msg
)

// hasClosed reports whether the program has closed its end of a connection. It is false if the kernel does not say.
func (n *Network) hasClosed(inner *net.TCPConn) bool {
	socket, err := n.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return false
	}
	defer unix.Close(socket)
	described, err := describeSocket(socket, unmapped(inner.RemoteAddr()), localAddressOf(inner))
	if errors.Is(err, unix.ENOENT) {
		_, err = describeSocket(socket, exitAddress, exitAddress) // a kernel without tcp_diag does not find this listener either
		return err == nil
	}
	if err != nil {
		return false
	}
	hasOwner := native.Uint32(described[inodeOffset:]) != 0
	return !hasOwner || described[1] == listeningState
}

// describeSocket returns the inet_diag_msg of a TCP socket, or else that of a listener at its local address.
func describeSocket(socket int, local, remote netip.AddrPort) ([]byte, error) {
	family := byte(unix.AF_INET)
	if local.Addr().Is6() {
		family = unix.AF_INET6
	}
	padded := func(address netip.AddrPort) []byte {
		field := make([]byte, net.IPv6len)
		copy(field, address.Addr().AsSlice())
		return field
	}
	ports := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, local.Port()), remote.Port())
	allStates, anyDevice, noCookie := slices.Repeat([]byte{0xff}, 4), make([]byte, 4), slices.Repeat([]byte{0xff}, 8)
	request := message(unix.SOCK_DIAG_BY_FAMILY, 0, []byte{family, unix.IPPROTO_TCP, 0, 0}, allStates, ports, padded(local), padded(remote), anyDevice, noCookie)
	if _, err := unix.Write(socket, request); err != nil {
		return nil, err
	}
	reply := make([]byte, 256) // the kernel cuts off the rest
	if _, err := unix.Read(socket, reply); err != nil {
		return nil, err
	}
	body := reply[unix.SizeofNlMsghdr:]
	if native.Uint16(reply[4:]) == unix.NLMSG_ERROR {
		return nil, syscall.Errno(-int32(native.Uint32(body)))
	}
	return body, nil
}
