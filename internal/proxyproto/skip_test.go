package proxyproto

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestSkip(t *testing.T) {
	f := func(sent, want string, isValid bool) {
		t.Helper()
		for _, socket := range []io.Reader{strings.NewReader(sent), iotest.OneByteReader(strings.NewReader(sent))} {
			got, err := io.ReadAll(&skipConn{input: bufio.NewReaderSize(socket, LengthMax)})
			if string(got) != want || (err == nil) != isValid {
				t.Errorf("%q: got %q, %v; want %q", sent, got, err, want)
			}
		}
	}
	f("GET /", "GET /", true)
	f("PROPFIND /", "PROPFIND /", true)
	f("PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\nGET /", "GET /", true)
	f(signature+"\x20\x00\x00\x00GET /", "GET /", true)
	f("PROXY UNKNOWN\r\nPROXY UNKNOWN\r\n", "PROXY UNKNOWN\r\n", true)
	f("PROXY TCP5\r\nGET /", "", false)
	f("", "", true)
}
