//go:build linux && (amd64 || arm64)

package poller

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawAddress is struct sockaddr_in or sockaddr_in6.
type rawAddress struct {
	family uint16
	port   [2]byte
	ipv4   [4]byte
	ipv6   [16]byte
	zone   uint32
}

func newRawAddress(from netip.AddrPort) (a rawAddress) {
	binary.BigEndian.PutUint16(a.port[:], from.Port())
	if ip := from.Addr().Unmap(); ip.Is4() {
		a.family, a.ipv4 = unix.AF_INET, ip.As4()
	} else {
		a.family, a.ipv6 = unix.AF_INET6, ip.As16()
	}
	return a
}

// connect calls connect, which does not block.
func (a *rawAddress) connect(fd uintptr) syscall.Errno {
	_, _, errno := syscall.RawSyscall(unix.SYS_CONNECT, fd, uintptr(unsafe.Pointer(a)), unsafe.Sizeof(*a))
	return errno
}

// fill calls accept4 or getsockname, neither of which blocks.
func (a *rawAddress) fill(call, fd, flags uintptr) result {
	size := uint32(unsafe.Sizeof(*a))
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(a)), uintptr(unsafe.Pointer(&size)), flags, 0, 0)
	if errno != 0 {
		return -result(errno)
	}
	return result(n)
}

func (a rawAddress) tcpAddr() *net.TCPAddr {
	address := &net.TCPAddr{Port: int(binary.BigEndian.Uint16(a.port[:]))}
	switch a.family {
	case unix.AF_INET:
		address.IP = a.ipv4[:]
	case unix.AF_INET6:
		address.IP = a.ipv6[:]
	}
	if a.zone != 0 {
		address.Zone = strconv.Itoa(int(a.zone))
	}
	return address
}
