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
