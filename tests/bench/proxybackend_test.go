//go:build bench && linux

package bench

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/cluster"
)

// Roles in which this test program runs as a separate process, selected by an environment variable.
const (
	roleVariable = "STEAD_BENCH_ROLE"
	roleBackend  = "backend"
	roleLoad     = "load"

	loadVariable    = "STEAD_BENCH_LOAD"
	backendVariable = "STEAD_BENCH_LISTEN"
	muxVariable     = "STEAD_BENCH_LISTEN_MUX"
)

// roles run instead of the tests.
var roles = map[string]func(){
	roleBackend: backendMain, roleLoad: loadMain, roleTenants: tenantsMain, roleOneTenant: oneTenantMain, roleNotes: notesMain,
	roleCopier: copierMain,
}

func init() {
	if main, known := roles[os.Getenv(roleVariable)]; known {
		main()
		os.Exit(0)
	}
}

// responseSizes are the bodies, in bytes, that a back end has at /64 and so on.
var responseSizes = []int{64, 1 << 10, 64 << 10, 1 << 20, 16 << 20}

// backends are processes that answer requests, with two addresses each.
type backends struct {
	plain []string // speak HTTP/1.1
	mux   []string // speak stead-mux too, as services on the SDK do

	processes []*cluster.Process
}

// startBackends runs back ends, each in a process that may use one core.
func startBackends(t testing.TB, count int) (all backends) {
	t.Helper()
	for i := range count {
		plain, mux := cluster.FreeAddress(t), cluster.FreeAddress(t)
		process := cluster.Run(t, fmt.Sprintf("backend-%d", i+1), "env", "GOMAXPROCS=1", roleVariable+"="+roleBackend,
			backendVariable+"="+plain, muxVariable+"="+mux, os.Args[0])
		all.plain, all.mux = append(all.plain, plain), append(all.mux, mux)
		all.processes = append(all.processes, process)
	}
	return all
}

// backendMain responds to every request with as many bytes as its path says. It does as little as possible: it only
// looks for the ends of heads, and discards the body of a PUT.
func backendMain() {
	listener, err := net.Listen("tcp", os.Getenv(backendVariable))
	if err != nil {
		panic(err)
	}
	go exitWithParent(os.Getppid())
	go serveMux(os.Getenv(muxVariable))
	responses := make(map[string][]byte)
	for _, size := range responseSizes {
		responses[fmt.Sprint(size)] = fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nDate: Mon, 02 Jan 2006 15:04:05 GMT\r\nContent-Length: %d\r\n\r\n%s",
			size, strings.Repeat("x", size))
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			panic(err)
		}
		go serveBackend(conn, responses)
	}
}

// serveMux responds as the plain address does, through a handler.
func serveMux(address string) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		panic(err)
	}
	bodies := make(map[string][]byte)
	for _, size := range responseSizes {
		bodies[fmt.Sprintf("/%d", size)] = bytes.Repeat([]byte("x"), size)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == echoPath {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				panic(err)
			}
			echo(conn)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		body := bodies[r.URL.Path]
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = w.Write(body)
	})
	panic(nodesvc.NewServer(handler, slog.New(slog.DiscardHandler)).Serve(listener))
}

// exitWithParent ends a back end whose test was aborted.
func exitWithParent(parent int) {
	for os.Getppid() == parent {
		time.Sleep(time.Second)
	}
	os.Exit(0)
}

func serveBackend(conn net.Conn, responses map[string][]byte) {
	defer func() { _ = conn.Close() }()
	buffer, n := make([]byte, 16<<10), 0
	for {
		more, err := conn.Read(buffer[n:])
		if err != nil || more == 0 {
			return
		}
		n += more
		for {
			end := bytes.Index(buffer[:n], []byte("\r\n\r\n"))
			if end < 0 {
				break
			}
			path, _, _ := bytes.Cut(buffer[len("GET /"):end], []byte(" "))
			if string(path) == echoPath[1:] {
				echo(conn)
				return
			}
			length := uploadLength(buffer[:end])
			buffered := min(length, n-end-4)
			if _, err := io.CopyN(io.Discard, conn, int64(length-buffered)); err != nil {
				return
			}
			if _, err := conn.Write(responses[string(path)]); err != nil {
				return
			}
			n = copy(buffer, buffer[end+4+buffered:n])
		}
	}
}

// echoPath is where a back end accepts a WebSocket.
const echoPath = "/echo"

// echo accepts a WebSocket with the key of RFC 6455's example, and returns its bytes.
func echo(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	const accepted = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n"
	_, _ = io.WriteString(conn, accepted)                                // the next read fails, too
	_, _ = io.Copy(struct{ io.Writer }{conn}, struct{ io.Reader }{conn}) // the wrappers prevent splice, which is slow for messages
}

// uploadLength returns the Content-Length in the head of a PUT, and 0 for other requests.
func uploadLength(head []byte) (length int) {
	if bytes.HasPrefix(head, []byte("PUT")) {
		_, rest, _ := bytes.Cut(bytes.ToLower(head), []byte("content-length:"))
		_, _ = fmt.Sscan(string(rest), &length) // the load generator has written it
	}
	return length
}
