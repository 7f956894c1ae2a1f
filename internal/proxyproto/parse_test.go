package proxyproto

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
)

// binaryHeader returns a header of version 2.
func binaryHeader(command, family byte, block string) string {
	return signature + string([]byte{command, family}) + string(binary.BigEndian.AppendUint16(nil, uint16(len(block)))) + block
}

const (
	addresses4 = "\x01\x02\x03\x04\x05\x06\x07\x08\x00\x50\x01\xBB"
	addresses6 = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01" + "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02" + "\x00\x50\x01\xBB"
)

// withChecksum returns a header of version 2 with a checksum that is XORed with change.
func withChecksum(change byte) string {
	header := []byte(binaryHeader(0x21, 0x11, addresses4+"\x04\x00\x02no\x03\x00\x04\x00\x00\x00\x00"))
	at := len(header) - 4
	binary.BigEndian.PutUint32(header[at:], checksum(header, at))
	header[at] ^= change
	return string(header)
}

func TestParse(t *testing.T) {
	f := func(text, source, destination string) {
		t.Helper()
		header, length, err := Parse([]byte(text + "GET"))
		if err != nil || length != len(text) || header.Source.String() != source || header.Destination.String() != destination {
			t.Errorf("%q is %v of %d bytes: %v", text, header, length, err)
		}
		for n := range len(text) {
			if _, _, err := Parse([]byte(text[:n])); err != ErrShort {
				t.Errorf("%q: %v, not short", text[:n], err)
			}
		}
	}
	const none = "invalid AddrPort"
	f("PROXY TCP4 1.2.3.4 5.6.7.8 80 443\r\n", "1.2.3.4:80", "5.6.7.8:443")
	f("PROXY TCP6 2001:db8::1 2001:db8::2 80 443\r\n", "[2001:db8::1]:80", "[2001:db8::2]:443")
	f("PROXY TCP6 ::ffff:1.2.3.4 ::1 65535 0\r\n", "1.2.3.4:65535", "[::1]:0")
	f("PROXY UNKNOWN\r\n", none, none)
	f("PROXY UNKNOWN ffff::1 ffff::2 what ever\r\n", none, none)
	f(binaryHeader(0x21, 0x11, addresses4), "1.2.3.4:80", "5.6.7.8:443")
	f(binaryHeader(0x21, 0x21, addresses6), "[2001:db8::1]:80", "[2001:db8::2]:443")
	f(binaryHeader(0x21, 0x11, addresses4+"\x01\x00\x02h2\x20\x00\x00"), "1.2.3.4:80", "5.6.7.8:443")
	f(withChecksum(0), "1.2.3.4:80", "5.6.7.8:443")
	f(binaryHeader(0x20, 0x00, ""), none, none)
	f(binaryHeader(0x20, 0x11, addresses4), none, none)
	f(binaryHeader(0x20, 0x11, "?"), none, none)
	f(binaryHeader(0x20, 0x99, "?"), none, none)
	f(binaryHeader(0x21, 0x00, ""), none, none)
	f(binaryHeader(0x21, 0x12, addresses4), none, none)
	f(binaryHeader(0x21, 0x31, strings.Repeat("/", 216)), none, none)

	fails := func(text string, want error) {
		t.Helper()
		if header, length, err := Parse([]byte(text)); !errors.Is(err, want) || length != 0 || header != (Header{}) {
			t.Errorf("%q is %v of %d bytes: %v", text, header, length, err)
		}
	}
	fails("GET / HTTP/1.1\r\n", ErrNoHeader)
	fails("\x16\x03\x01", ErrNoHeader)
	fails("proxy TCP4", ErrNoHeader)
	fails("\r\n\r\nG", ErrNoHeader)
	for _, words := range []string{"", "TCP4", "TCP5 1.2.3.4 5.6.7.8 80 443", "TCP4 1.2.3.4 5.6.7.8 80", "TCP4 1.2.3.4 5.6.7.8 80 443 1", "TCP4  1.2.3.4 5.6.7.8 80 443",
		"TCP4 ::1 ::1 80 443", "TCP6 1.2.3.4 5.6.7.8 80 443", "TCP4 1.2.3 5.6.7.8 80 443", "TCP4 1.2.3.4 5.6.7.8 65536 443", "TCP4 1.2.3.4 5.6.7.8 -1 443", "TCP6 fe80::1%eth0 ::1 1 1"} {
		fails("PROXY "+words+"\r\n", ErrMalformed)
	}
	fails("PROXY UNKNOWN "+strings.Repeat("x", lineMax)+"\r\n", ErrMalformed)
	fails("PROXY UNKNOWN "+strings.Repeat("x", lineMax), ErrMalformed)
	fails(binaryHeader(0x11, 0x11, addresses4), ErrMalformed)
	fails(binaryHeader(0x22, 0x11, addresses4), ErrMalformed)
	fails(binaryHeader(0x21, 0x41, addresses4), ErrMalformed)
	fails(binaryHeader(0x21, 0x13, addresses4), ErrMalformed)
	fails(binaryHeader(0x21, 0x11, addresses4[1:]), ErrMalformed)
	fails(binaryHeader(0x21, 0x21, addresses6[1:]), ErrMalformed)
	fails(binaryHeader(0x21, 0x31, addresses6), ErrMalformed)
	fails(binaryHeader(0x21, 0x11, addresses4+"\x01\x00"), ErrMalformed)
	fails(binaryHeader(0x21, 0x11, addresses4+"\x01\x00\x03h2"), ErrMalformed)
	fails(withChecksum(1), ErrMalformed)
	fails(binaryHeader(0x21, 0x11, addresses4)[:14]+"\xFF\xFF", ErrMalformed)
}

// FuzzParse checks that no prefix of a header is accepted, and that data after the header does not change the result.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"PROXY TCP4 1.2.3.4 5.6.7.8 80 443\r\nGET", "PROXY UNKNOWN\r\n", withChecksum(0), binaryHeader(0x20, 0, ""), binaryHeader(0x21, 0x21, addresses6) + "\x16"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		header, length, err := Parse(data)
		if err != nil {
			if length != 0 || header != (Header{}) {
				t.Fatalf("%q is %v of %d bytes, and %v", data, header, length, err)
			}
			return
		}
		if length < len("PROXY UNKNOWN\r\n") || length > min(len(data), LengthMax) || header.Source.IsValid() != header.Destination.IsValid() {
			t.Fatalf("%q is %v of %d bytes", data, header, length)
		}
		if again, same, err := Parse(data[:length]); again != header || same != length || err != nil {
			t.Fatalf("%q is %v of %d bytes without what follows (%v)", data, again, same, err)
		}
		for n := range length {
			if _, _, err := Parse(data[:n]); err != ErrShort {
				t.Fatalf("%q: %v, not short", data[:n], err)
			}
		}
	})
}
