//go:build linux && (amd64 || arm64)

package poller

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAcceptedConnectionIsLikeThatOfPackageNet(t *testing.T) {
	conn, peer := newRig(t, true, "127.0.0.1:0").connect(t)
	if conn.RemoteAddr().String() != peer.LocalAddr().String() || conn.LocalAddr().String() != peer.RemoteAddr().String() {
		t.Errorf("the connection from %v to %v is said to be from %v to %v", peer.LocalAddr(), peer.RemoteAddr(), conn.RemoteAddr(), conn.LocalAddr())
	}
	raw, _ := peer.SyscallConn()
	for _, option := range [][2]int{
		{unix.IPPROTO_TCP, unix.TCP_NODELAY}, {unix.SOL_SOCKET, unix.SO_KEEPALIVE},
		{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE}, {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL}, {unix.IPPROTO_TCP, unix.TCP_KEEPCNT},
	} {
		var want int
		check(t, raw.Control(func(fd uintptr) { want, _ = unix.GetsockoptInt(int(fd), option[0], option[1]) }))
		if got, err := unix.GetsockoptInt(int(conn.fd), option[0], option[1]); err != nil || got != want {
			t.Errorf("option %v is %d, want %d: %v", option, got, want, err)
		}
	}
	if flags, err := unix.FcntlInt(uintptr(conn.fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
		t.Errorf("a new process would inherit the connection: %v", err)
	}
}

func TestAddressOfIPv6(t *testing.T) {
	f := func(ip string, zone uint32, want string) {
		t.Helper()
		address := rawAddress{family: unix.AF_INET6, port: [2]byte{1, 2}, ipv6: [16]byte(net.ParseIP(ip)), zone: zone}
		if got := address.tcpAddr().String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("2001:db8::1", 0, "[2001:db8::1]:258")
	f("::ffff:192.0.2.1", 0, "192.0.2.1:258")
	f("fe80::1", 3, "[fe80::1%3]:258")
}

func TestCloseEndsAcceptAndFreesThePort(t *testing.T) {
	r := newRig(t, true, "127.0.0.1:0")
	failed := make(chan error)
	go func() {
		_, err := r.listener.Accept()
		failed <- err
	}()
	check(t, r.listener.Close())
	wantError(t, <-failed, net.ErrClosed)
	newRig(t, true, r.listener.Addr().String())
}
