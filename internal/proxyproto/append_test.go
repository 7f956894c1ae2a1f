package proxyproto

import (
	"net/netip"
	"testing"
)

func TestAppend(t *testing.T) {
	f := func(source, destination, wantLine string) {
		t.Helper()
		header := Header{Source: netip.MustParseAddrPort(source), Destination: netip.MustParseAddrPort(destination)}
		if line := string(header.AppendV1(nil)); line != wantLine {
			t.Errorf("wrote %q, want %q", line, wantLine)
		}
		for _, written := range [][]byte{header.AppendV1(nil), header.AppendV2(nil)} {
			read, length, err := Parse(written)
			if read != header || length != len(written) || err != nil {
				t.Errorf("%q is read as %v with %d bytes, %v", written, read, length, err)
			}
		}
	}
	f("192.0.2.1:5000", "192.0.2.2:443", "PROXY TCP4 192.0.2.1 192.0.2.2 5000 443\r\n")
	f("[2001:db8::1]:5000", "[2001:db8::2]:443", "PROXY TCP6 2001:db8::1 2001:db8::2 5000 443\r\n")
	f("192.0.2.1:5000", "[2001:db8::2]:443", "PROXY TCP6 ::ffff:192.0.2.1 2001:db8::2 5000 443\r\n")
}
