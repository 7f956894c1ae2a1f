package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// TestReadRequests checks files as editors on different systems save them.
func TestReadRequests(t *testing.T) {
	f := func(file, want string) {
		t.Helper()
		var got strings.Builder
		err := readRequests(strings.NewReader(file), func(line requestLine) error {
			fmt.Fprintf(&got, "%d %s %s\n", line.number, line.head.Method, line.head.Target)
			return nil
		})
		if err != nil {
			fmt.Fprint(&got, err)
		}
		if got.String() != want {
			t.Errorf("%q: got %q, want %q", file, got.String(), want)
		}
	}
	const two = "1 GET /a\n3 PUT /b\n"
	f("/a\n\nPUT /b", two)
	f("/a\r\n\r\nPUT /b\r\n", two)
	f("/a\r\rPUT /b\r", two)
	f("\ufeff/a\n \n\tPUT  /b \n", two)
	f("\xff\xfe/\x00a\x00", "1 GET /a\n")
	f("\xfe\xff\x00/\x00a", "1 GET /a\n")
	f("/\x00a\x00", "it has zero bytes, so it is not in UTF-8; save it as UTF-8")
	f("/a # first\n\n\"PUT /b HTTP/1.1\"\t# second", two)
	f("-H 'X: #1' /a # first\n\n-d '#' PUT /b #", two)
	f("", "it has no requests")
	f("\ufeff", "it has no requests")
	f("/a\n"+strings.Repeat("x", requestLineMax+1), "1 GET /a\n"+fmt.Sprintf("line 2 is longer than %d bytes", requestLineMax))
}
