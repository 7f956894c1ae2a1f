package dataplane

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// tolerated is a faulty response that is delivered.
type tolerated struct {
	name, data string
	status     int
	fields     string // as the client in HTTP/1.1 receives them, without framing
	body       string
	reuse      bool // the node's connection is used again
	notNginx   bool // nginx refuses it, but HAProxy delivers it
}

// toleratedResponses calls f for responses with faults that do not hide what the node means.
func toleratedResponses(f func(tolerated)) {
	const ok = "HTTP/1.1 200 OK\r\n"
	chunked := func(name, chunks string, reuse bool) {
		f(tolerated{name: name, data: ok + "Transfer-Encoding: chunked\r\n\r\n" + chunks, status: 200, body: "hello", reuse: reuse})
	}
	chunked("padded chunk sizes", "5   \r\nhello\r\n0  \r\n\r\n", true)
	chunked("chunk size with a tab", "5\t\r\nhello\r\n0\r\n\r\n", true)
	chunked("chunks with LF only", "5\nhello\n0\n\n", false)
	lengths := func(name, lines string) {
		f(tolerated{name: name, data: ok + lines + "\r\n\r\nhello", status: 200, body: "hello", reuse: true})
	}
	lengths("equal lengths", "Content-Length: 5\r\nContent-Length: 5")
	lengths("list of equal lengths", "Content-Length: 5, 5")
	f(tolerated{name: "LF only", data: "HTTP/1.1 200 OK\nA: b\nContent-Length: 5\n\nhello", status: 200, fields: "A: b\r\n", body: "hello"})
	f(tolerated{name: "some lines with LF only", data: ok + "A: b\nContent-Length: 5\r\n\r\nhello", status: 200, fields: "A: b\r\n", body: "hello"})
	f(tolerated{name: "CRLF before the status line", data: "\r\n" + ok + "Content-Length: 5\r\n\r\nhello", status: 200, body: "hello", notNginx: true})
	for _, status := range []int{600, 799, 999} {
		f(tolerated{
			name: fmt.Sprint("status ", status), data: fmt.Sprintf("HTTP/1.1 %d Odd\r\nContent-Length: 5\r\n\r\nhello", status),
			status: status, body: "hello", reuse: true,
		})
	}
	for _, c := range "\x01\x07\x0B\x1B\x1F\x7F" {
		f(tolerated{
			name: fmt.Sprintf("byte %#02x in a value", c), data: ok + "A: b" + string(c) + "c\r\nContent-Length: 5\r\nD: e\r\n\r\nhello",
			status: 200, fields: "D: e\r\n", body: "hello",
		})
	}
	f(tolerated{
		name: "chunks in HTTP/1.0", data: "HTTP/1.0 200 OK\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
		status: 200, body: "hello",
	})
	for _, lines := range []string{"Content-Length: 15\r\nTransfer-Encoding: chunked", "Transfer-Encoding: chunked\r\nContent-Length: 5"} {
		f(tolerated{name: "length and chunks " + lines, data: ok + lines + "\r\n\r\n5\r\nhello\r\n0\r\n\r\n", status: 200, body: "hello"})
	}
	f(tolerated{name: "HTTP/1.2", data: "HTTP/1.2 200 OK\r\nContent-Length: 5\r\n\r\nhello", status: 200, body: "hello", reuse: true})
	f(tolerated{name: "two spaces before the status", data: "HTTP/1.1  200 OK\r\nContent-Length: 5\r\n\r\nhello", status: 200, body: "hello", reuse: true})
	f(tolerated{name: "control character in the reason", data: "HTTP/1.1 200 O\x01K\r\nContent-Length: 5\r\n\r\nhello", status: 200, body: "hello", reuse: true})
}

// TestToleratedResponses checks what clients get for faulty responses that are delivered, and that the connection to the
// node is used again only if the response has a certain end.
func TestToleratedResponses(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cert := newServerCert(t)
	toleratedResponses(func(r tolerated) {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t, resp(r.data))
			view := ringOf(t, 1, 1, up("n1", node.address()))
			proxy, _ := start(t, view)
			framing := "Content-Length: 5\r\n" + r.fields + "\r\n" + r.body
			if strings.Contains(r.data, "chunked") {
				framing = "Transfer-Encoding: chunked\r\n" + r.fields + "\r\n5\r\nhello\r\n0\r\n\r\n"
			}
			const requests = 3
			for range requests {
				got, closed := talk(t, proxy, getA)
				_, head, _ := strings.Cut(got, "\r\n")
				if !strings.HasPrefix(got, fmt.Sprintf("HTTP/1.1 %d ", r.status)) || !sameLines(head, framing) || closed {
					t.Errorf("in HTTP/1.1 the client received %q, closed %v", got, closed)
				}
			}
			if connects := proxy.first.transports.H1.Stats.Connects.Load(); (connects < requests) != r.reuse {
				t.Errorf("the proxy connected %d times", connects)
			}

			proxy, _ = start(t, view, cert.security(t))
			response, body := do(t, cert.client(t), request(t, proxy, "GET", "/kv/a", nil))
			response.Header.Del("Content-Length")
			var fields strings.Builder
			_ = response.Header.Write(&fields)
			if response.StatusCode != r.status || body != r.body || fields.String() != r.fields {
				t.Errorf("in HTTP/2 the client received %d %v %q", response.StatusCode, response.Header, body)
			}
		})
	})
}

// sameLines compares responses without their status lines. The order of the fields does not matter.
func sameLines(a, b string) bool {
	read := func(text string) string {
		response, err := http.ReadResponse(bufio.NewReader(strings.NewReader("HTTP/1.1 200 OK\r\n"+text)), nil)
		if err != nil {
			return err.Error()
		}
		body, err := io.ReadAll(response.Body)
		return fmt.Sprint(response.Header, response.ContentLength, response.TransferEncoding, string(body), err)
	}
	return read(a) == read(b)
}

// TestNginxResponses checks that nginx delivers the same responses. It needs nginx.
func TestNginxResponses(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not installed")
	}
	var all []tolerated
	toleratedResponses(func(r tolerated) { all = append(all, r) })
	node := startNode(t, func(conn net.Conn, _ int, request received) bool {
		var i int
		_, _ = fmt.Sscanf(request.raw, "GET /%d ", &i)
		_, _ = io.WriteString(conn, all[i].data)
		return false
	})
	socket := startNginx(t, node.address())
	for i, r := range all {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(wait.Limit))
		_, _ = fmt.Fprintf(conn, "GET /%d HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n", i)
		got, _ := io.ReadAll(conn)
		_ = conn.Close()
		delivered := strings.HasPrefix(string(got), fmt.Sprintf("HTTP/1.1 %d", r.status)) && strings.Contains(string(got), r.body)
		if delivered == r.notNginx {
			t.Errorf("%s: the client received %q", r.name, got)
		}
	}
}

// startNginx starts nginx as a proxy in front of a node and returns the path of its Unix socket.
func startNginx(t *testing.T, node string) (socket string) {
	t.Helper()
	dir := t.TempDir()
	socket = filepath.Join(dir, "s")
	config := `daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
	access_log off;
	client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
	server {
		listen unix:` + socket + `;
		location / { proxy_pass http://` + node + `; proxy_http_version 1.1; }
	}
}`
	path := filepath.Join(dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	nginx := exec.Command("nginx", "-p", dir, "-e", "stderr", "-c", path)
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = nginx.Process.Kill()
		_ = nginx.Wait()
	})
	wait.For(t, "nginx to accept connections", func() bool {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	return socket
}
