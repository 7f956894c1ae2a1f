package dataplane

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// TestBrokenResponses checks that malformed responses are not forwarded.
func TestBrokenResponses(t *testing.T) {
	t.Parallel()
	f := func(name, data string, wantStatus int, wantCode string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t, func(conn net.Conn, _ int, _ received) bool {
				_, _ = io.WriteString(conn, data)
				return wantCode == "owner_timeout"
			})
			proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) {
				if wantCode == "owner_timeout" {
					c.Deadline = 2 * time.Second
				}
			})
			response, body := ask(t, proxy, "GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n")
			if response.StatusCode != wantStatus || !strings.Contains(body, `"code":"`+wantCode+`"`) ||
				response.Header.Get("Retry-After") == "" || response.Header.Get("Content-Type") != "application/problem+json" {
				t.Errorf("got %s %v %s", response.Status, response.Header, body)
			}
			wait.For(t, "the end of the connection", func() bool { return node.connections() == 0 })
			if n := len(node.requests); n != 1 {
				t.Errorf("the node received %d requests", n)
			}
		})
	}
	brokenResponses(func(name, data string) { f(name, data, 502, "owner_failed") })
	f("silence", "", 504, "owner_timeout")
	f("silence within the head", "HTTP/1.1 200 OK\r\n", 504, "owner_timeout")
	f("only interim responses", "HTTP/1.1 100 Continue\r\n\r\n", 504, "owner_timeout")
}

// brokenResponses calls f for malformed and ambiguous responses. The name says what is wrong.
func brokenResponses(f func(name, data string)) {
	f("nothing", "")
	f("half a head", "HTTP/1.1 200 OK\r\nContent-")
	f("no HTTP", "SSH-2.0-OpenSSH\r\n\r\n")
	f("two lengths", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello!")
	fields := func(name, lines string) { f(name, "HTTP/1.1 200 OK\r\n"+lines+"\r\n\r\nok") }
	fields("length below 0", "Content-Length: -2")
	fields("signed length", "Content-Length: +2")
	fields("hexadecimal length", "Content-Length: 0x2")
	fields("no length", "Content-Length:")
	fields("length alias", "Content_Length: 2")
	fields("TE identity", "Transfer-Encoding: identity")
	fields("TE gzip", "Transfer-Encoding: gzip, chunked")
	fields("TE twice", "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked")
	fields("xchunked", "Transfer-Encoding: xchunked")
	fields("TE folded", "Transfer-Encoding:\r\n chunked")
	fields("TE with a vertical tab", "Transfer-Encoding: \x0bchunked")
	fields("NUL", "A: \x00\r\nContent-Length: 2")
	fields("space in a name", "A b: c\r\nContent-Length: 2")
	fields("space after a name", "Content-Length : 2")
	fields("no colon", "A\r\nContent-Length: 2")
	fields("name past ASCII", "\xc3\xa9: b\r\nContent-Length: 2")
	fields("space before a name", " A: b\r\nContent-Length: 2")
	fields("empty name", ": b\r\nContent-Length: 2")
	line := func(text string) { f("status line "+text, text+"\r\nContent-Length: 2\r\n\r\nok") }
	line("HTTP/1.1 20 OK")
	line("HTTP/1.1 2000 OK")
	line("HTTP/1.1 000 OK")
	line("HTTP/1.1 2OO OK")
	line("HTTP/1.1 200\tOK")
	line("HTTP/1.1 200 O\rK")
	line("HTTP/2 200 OK")
	line("http/1.1 200 OK")
	line("HTTP/1.1")
	line("ICY 200 OK")
	line(" HTTP/1.1 200 OK")
	line("")
	f("interim response with a body", "HTTP/1.1 100 Continue\r\nContent-Length: 2\r\n\r\nokHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
	f("interim response in chunks", "HTTP/1.1 100 Continue\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
	f("101 that was not requested", "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n\x81\x05hello")
	f("endless", "HTTP/1.1 200 OK\r\n"+strings.Repeat("A: b\r\n", 1<<18))
	f("folded", "HTTP/1.1 200 OK\r\nA: b\r\n c\r\nContent-Length: 0\r\n\r\n")
	f("too long", "HTTP/1.1 200 OK\r\nA: "+strings.Repeat("x", headMaxDefault)+"\r\n\r\n")
	f("101", "HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n")
}
