package daemon

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

func TestHealthPort(t *testing.T) {
	address := cluster.FreeAddress(t)
	logger := slog.New(slog.DiscardHandler)
	port, err := openHealthPort(address, false, logger)
	if err != nil {
		t.Fatal(err)
	}
	f := func(path string, status int, want string) {
		t.Helper()
		response, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); response.StatusCode != status || !strings.Contains(string(body), want) {
			t.Errorf("%s: %s %s", path, response.Status, body)
		}
	}
	f("/livez", 200, "ok")
	f("/readyz", 503, "starting")
	var problem *api.Problem
	ready := func() *api.Problem { return problem }
	port.ready.Store(&ready)
	f("/readyz", 200, "ok")
	for _, check := range []string{
		"OPTIONS /readyz HTTP/1.0\r\n\r\n", "HEAD /livez HTTP/1.0\r\n\r\n",
		"PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\nGET /readyz HTTP/1.0\r\n\r\n", "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00GET /readyz HTTP/1.0\r\n\r\n",
	} {
		if got := responseTo(t, address, check); !strings.HasPrefix(got, "HTTP/1.0 200") {
			t.Errorf("%q: %q", check, got)
		}
	}
	problem = api.NewProblem(api.CodeNoRing, "no ring yet")
	f("/readyz", 503, "no ring yet")
	f("/metrics", 404, "")

	if _, err := openHealthPort(address, false, logger); err == nil {
		t.Error("a second process listens at the same address")
	}
	// A process that replaces this one takes the port over.
	next, err := openHealthPort(address, true, logger)
	if err != nil {
		t.Fatal(err)
	}
	port.close()
	defer next.close()
	wait.NoError(t, func() error { // the next process listens
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	f("/livez", 200, "ok")
}

// responseTo returns all that a server sends after a request.
func responseTo(t *testing.T, address, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, request) // a failure shows in the response
	response, _ := io.ReadAll(conn)
	return string(response)
}
