package network

import (
	"encoding/binary"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// Libraries for netlink make their own sockets, and send without an address. The kernel then checks the privileges of the process that has
// made the socket, and the reaper has none. With an address, it checks only those of the sender.

// create are the flags of a message that makes something, and is acknowledged.
const create = unix.NLM_F_CREATE | unix.NLM_F_ACK

var native = binary.NativeEndian

// message returns one of netlink(7).
func message(kind, flags uint16, parts ...[]byte) []byte {
	body := slices.Concat(parts...)
	header := make([]byte, unix.SizeofNlMsghdr)
	native.PutUint32(header, uint32(len(header)+len(body)))
	native.PutUint16(header[4:], kind)
	native.PutUint16(header[6:], unix.NLM_F_REQUEST|flags)
	return append(header, body...)
}

func attribute(kind uint16, parts ...[]byte) []byte {
	value := slices.Concat(parts...)
	header := native.AppendUint16(native.AppendUint16(nil, uint16(unix.SizeofNlAttr+len(value))), kind)
	padding := make([]byte, -len(value)&(unix.NLA_ALIGNTO-1))
	return slices.Concat(header, value, padding)
}

func nested(kind uint16, attributes ...[]byte) []byte {
	return attribute(kind|unix.NLA_F_NESTED, attributes...)
}

func text(kind uint16, value string) []byte { return attribute(kind, []byte(value), []byte{0}) }

// number returns an attribute in the byte order of nftables.
func number(kind uint16, value uint32) []byte {
	return attribute(kind, binary.BigEndian.AppendUint32(nil, value))
}

// send returns nil if the kernel acknowledges so many of the messages. It never waits: the kernel responds within the call.
func send(socket int, messages []byte, acknowledged int) error {
	if err := unix.Sendto(socket, messages, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	reply := make([]byte, unix.SizeofNlMsghdr+unix.SizeofNlMsgerr)
	for range acknowledged {
		if _, err := unix.Read(socket, reply); err != nil {
			return err
		}
		if code := int32(native.Uint32(reply[unix.SizeofNlMsghdr:])); code != 0 {
			return syscall.Errno(-code)
		}
	}
	return nil
}
