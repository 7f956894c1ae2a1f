package proxyproto

import (
	"encoding/binary"
	"fmt"
	"net/netip"
)

// AppendV1 appends the header in version 1. Both addresses must be valid.
func (h Header) AppendV1(dst []byte) []byte {
	source, destination := h.sameFamily()
	family := "TCP6"
	if source.Is4() {
		family = "TCP4"
	}
	return fmt.Appendf(dst, "%s%s %s %s %d %d\r\n", prefix, family, source, destination, h.Source.Port(), h.Destination.Port())
}

// AppendV2 appends the header in version 2. Both addresses must be valid.
func (h Header) AppendV2(dst []byte) []byte {
	source, destination := h.sameFamily()
	family := byte(familyIPv6)
	if source.Is4() {
		family = familyIPv4
	}
	dst = append(append(dst, signature...), version<<4|commandProxy, family<<4|transportStream)
	dst = binary.BigEndian.AppendUint16(dst, uint16(2*source.BitLen()/8+4))
	dst = append(append(dst, source.AsSlice()...), destination.AsSlice()...)
	dst = binary.BigEndian.AppendUint16(dst, h.Source.Port())
	return binary.BigEndian.AppendUint16(dst, h.Destination.Port())
}

// sameFamily returns both addresses for IPv4 if that is possible, and otherwise for IPv6, without zones.
func (h Header) sameFamily() (source, destination netip.Addr) {
	source, destination = h.Source.Addr().Unmap(), h.Destination.Addr().Unmap()
	if source.Is4() && destination.Is4() {
		return source, destination
	}
	return netip.AddrFrom16(source.As16()), netip.AddrFrom16(destination.As16())
}
