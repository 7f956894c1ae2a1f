package muxserver

import (
	"bufio"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
)

// heads are heads of requests, and whether headParser leaves them to http.ReadRequest.
var heads = map[string]bool{
	"GET / HTTP/1.1\r\nHost: h\r\n\r\n": false,
	"GET /a/b.c-d_e~f?g=%20&h#i HTTP/1.1\r\nHost: h:80\r\nuser-agent:\t x \r\nX-A: 1\r\nx-a: 2\r\n\r\n": false,
	"POST /a HTTP/1.1\r\nContent-Length: 12\r\nHost: h\r\nExpect: 100-continue\r\nX-Empty:\r\n\r\n":     false,
	"PURGE /a HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\nConnection: close\r\n\r\n":                    false,
	"GET /%41 HTTP/1.1\r\nHost: h\r\n\r\n":                                                              true,
	"GET //a HTTP/1.1\r\nHost: h\r\n\r\n":                                                               true,
	"GET /a? HTTP/1.1\r\nHost: h\r\n\r\n":                                                               true,
	"GET http://h/a HTTP/1.1\r\nHost: h\r\n\r\n":                                                        true,
	"OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n":                                                             true,
	"CONNECT /a HTTP/1.1\r\nHost: h\r\n\r\n":                                                            true,
	"GET / HTTP/1.0\r\nHost: h\r\n\r\n":                                                                 true,
	"GET / HTTP/1.1\r\n\r\n":                                                                            true,
	"GET / HTTP/1.1\r\nHost: h\r\nHost: i\r\n\r\n":                                                      true,
	"GET / HTTP/1.1\r\nHost: h\r\nPragma: no-cache\r\n\r\n":                                             true,
	"GET / HTTP/1.1\r\nHost: h\r\nA: b\r\n c\r\n\r\n":                                                   true,
	"GET / HTTP/1.1\r\nHost: h\nA: b\n\n":                                                               true,
	"GET / HTTP/1.1\r\nHost: h\nA: b\r\n\r\n":                                                           true,
	"GET / HTTP/1.1\r\nHost: h\r\nA b\r\n\r\n":                                                          true,
	"GET / HTTP/1.1\r\nHost: h\r\nA: \x01\r\n\r\n":                                                      true,
	"GET / HTTP/1.1\r\nHost: h\r\n\r\nmore":                                                             true,
	"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n":                      true,
	"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: +1\r\n\r\n":                                          true,
	"POST / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nTrailer: X\r\n\r\n":                    true,
	"GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 99999999999999999999\r\n\r\n":                         true,
}

// checkHead compares headParser with http.ReadRequest. It returns false if the parser leaves the head to that.
func checkHead(t *testing.T, head string) bool {
	t.Helper()
	got := new(http.Request).WithContext(t.Context())
	p := headParser{request: got, url: new(url.URL)}
	if !p.parse(head) {
		return false
	}
	want, err := http.ReadRequest(bufio.NewReader(strings.NewReader(head)))
	if err != nil {
		t.Fatalf("%q was parsed, but http.ReadRequest returns %v", head, err)
	}
	want.Body, want.Close = nil, false
	if want = want.WithContext(t.Context()); !reflect.DeepEqual(got, want) {
		t.Errorf("%q: got %+v, want %+v", head, got, want)
	}
	return true
}

// Requests are the same as those of http.ReadRequest.
func TestParseHead(t *testing.T) {
	for head, isUnusual := range heads {
		if parsed := checkHead(t, head); parsed == isUnusual {
			t.Errorf("%q: parsed %t", head, parsed)
		}
	}
}

func FuzzParseHead(f *testing.F) {
	for head := range heads {
		f.Add(head)
	}
	f.Fuzz(func(t *testing.T, head string) { checkHead(t, head) })
}
