package backlog

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// These are from sock_diag(7).
const (
	listeningStates = 1 << 10 // TCP_LISTEN

	inetRequestSize = 56 // inet_diag_req_v2
	inetMessageSize = 72 // inet_diag_msg
	inetQueueOffset = 56 // idiag_rqueue, which idiag_wqueue follows

	unixRequestSize    = 24          // unix_diag_req
	unixMessageSize    = 16          // unix_diag_msg
	unixShown          = 0x02 | 0x10 // UDIAG_SHOW_VFS, UDIAG_SHOW_RQLEN
	unixFileAttribute  = 1           // UNIX_DIAG_VFS
	unixQueueAttribute = 4           // UNIX_DIAG_RQLEN

	datagramMax = 8 << 10 // bytes
)

var native = binary.NativeEndian

func ownSocket(domain, kind, protocol int) (descriptor int, err error) {
	return unix.Socket(domain, kind|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
}

// roomAt returns how many more connections may wait at a listener. If several share a port, the emptiest counts, so that a busy worker
// does not hold up the others. A listener that the kernel does not show always has room.
func (s Sockets) roomAt(address string) int {
	var rooms []int
	if path, isUnix := strings.CutPrefix(address, "unix:"); isUnix {
		rooms = s.roomsAtPath(path)
	} else if parsed, err := netip.ParseAddrPort(address); err == nil {
		rooms = s.roomsAtPort(unix.AF_INET, parsed.Port())
		if len(rooms) == 0 {
			rooms = s.roomsAtPort(unix.AF_INET6, parsed.Port())
		}
	}
	if len(rooms) == 0 {
		return lengthMax
	}
	return slices.Max(rooms)
}

// roomOf reads the length and the backlog of a queue. Linux takes one connection more than the backlog.
func roomOf(queue []byte) int {
	length, backlog := int(native.Uint32(queue)), int(native.Uint32(queue[4:]))
	return min(backlog+1, lengthMax) - length
}

func (s Sockets) roomsAtPort(family byte, port uint16) (rooms []int) {
	request := make([]byte, inetRequestSize)
	request[0], request[1] = family, unix.IPPROTO_TCP
	native.PutUint32(request[4:], listeningStates)
	binary.BigEndian.PutUint16(request[8:], port)
	s.eachSocket(request, func(message []byte) {
		if len(message) >= inetMessageSize && binary.BigEndian.Uint16(message[4:]) == port {
			rooms = append(rooms, roomOf(message[inetQueueOffset:]))
		}
	})
	return rooms
}

// roomsAtPath finds the listener by its file, because a program in a sandbox knows it by another path.
func (s Sockets) roomsAtPath(path string) (rooms []int) {
	var stat unix.Stat_t
	if unix.Lstat(path, &stat) != nil {
		return nil
	}
	device := unix.Major(uint64(stat.Dev))<<20 | unix.Minor(uint64(stat.Dev))
	file := native.AppendUint32(native.AppendUint32(nil, uint32(stat.Ino)), device)
	request := make([]byte, unixRequestSize)
	request[0] = unix.AF_UNIX
	native.PutUint32(request[4:], listeningStates)
	native.PutUint32(request[12:], unixShown)
	s.eachSocket(request, func(message []byte) {
		queue := attributeOf(message, unixQueueAttribute)
		if len(queue) >= 8 && slices.Equal(attributeOf(message, unixFileAttribute), file) {
			rooms = append(rooms, roomOf(queue))
		}
	})
	return rooms
}

// attributeOf returns an attribute of a Unix socket, or nil.
func attributeOf(message []byte, kind uint16) []byte {
	for at := unixMessageSize; at+unix.SizeofNlAttr <= len(message); {
		size := int(native.Uint16(message[at:]))
		if size < unix.SizeofNlAttr || at+size > len(message) {
			return nil
		}
		if native.Uint16(message[at+2:]) == kind {
			return message[at+unix.SizeofNlAttr : at+size]
		}
		at += (size + unix.NLA_ALIGNTO - 1) &^ (unix.NLA_ALIGNTO - 1)
	}
	return nil
}

// eachSocket calls do for the sockets that match a request, until the first error. It never waits: the kernel responds within each call.
func (s Sockets) eachSocket(request []byte, do func(message []byte)) {
	socket, err := s(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return
	}
	defer unix.Close(socket)
	header := make([]byte, unix.SizeofNlMsghdr)
	native.PutUint32(header, uint32(len(header)+len(request)))
	native.PutUint16(header[4:], unix.SOCK_DIAG_BY_FAMILY)
	native.PutUint16(header[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	if _, err := unix.Write(socket, append(header, request...)); err != nil {
		return
	}
	datagram := make([]byte, datagramMax)
	for {
		size, err := unix.Read(socket, datagram)
		if err != nil {
			return
		}
		messages, err := syscall.ParseNetlinkMessage(datagram[:size])
		if err != nil || len(messages) == 0 {
			return
		}
		for _, message := range messages {
			if message.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
				return
			}
			do(message.Data)
		}
	}
}
