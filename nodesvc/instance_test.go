package nodesvc_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// closingCounters counts how often it is closed.
type closingCounters struct {
	counters
	closed int
}

func (c *closingCounters) Close() error {
	c.closed++
	return nil
}

// TestStartReleasesWhatItOpens: the port and the service are closed once, after a clean stop and after a start that fails.
func TestStartReleasesWhatItOpens(t *testing.T) {
	f := func(prepare func(*nodesvc.Config) error, wantErr string, wantClosed int) {
		t.Helper()
		control, err := solo.New("path:/{key}")
		if err != nil {
			t.Fatal(err)
		}
		config := nodesvc.NewConfig()
		config.ID, config.ControlPlane = solo.Node, control
		service, address := &closingCounters{}, ""
		open := func(config *nodesvc.Config) (*closingCounters, error) {
			address = config.Advertise
			return service, prepare(config)
		}
		instance, err := nodesvc.Start(config, "127.0.0.1:0", open, func(*nodesvc.Node, *closingCounters) http.Handler { return http.NotFoundHandler() })
		if err == nil {
			wait.For(t, "the node to serve", func() bool { return instance.Ready() == nil })
			err = errors.Join(instance.Close(t.Context()), instance.Close(t.Context()), instance.Err())
		}
		if !strings.Contains(fmt.Sprint(err), wantErr) || service.closed != wantClosed {
			t.Errorf("got %v, and closed %d times; want %s, %d", err, service.closed, wantErr, wantClosed)
		}
		if conn, err := net.Dial("tcp", address); err == nil {
			t.Errorf("%s still listens", address)
			_ = conn.Close()
		}
	}
	f(func(*nodesvc.Config) error { return nil }, "<nil>", 1)
	f(func(*nodesvc.Config) error { return errors.New("no disk") }, "cannot open the service: no disk", 0)
	f(func(config *nodesvc.Config) error { config.ParkWait = -1; return nil }, "park wait", 1)
}

func TestErrorf(t *testing.T) {
	f := func(err error, wantStatus int, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		nodesvc.WriteError(w, httptest.NewRequest("POST", "/", nil), err)
		if w.Code != wantStatus || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%v: got %d %s, want %d %s", err, w.Code, w.Body, wantStatus, want)
		}
	}
	f(nodesvc.Errorf(409, "only %d left", 5), 409, "only 5 left\n")
	f(nodesvc.Errorf(503, "the market is closed"), 503, "the market is closed\n")
	f(fmt.Errorf("for the log: %w", nodesvc.Errorf(404, "no such order")), 404, "no such order\n")
	f(nodesvc.Errorf(409, "cannot buy: %w", api.NewProblem(api.CodeOutcomeUnknown, "lost")), 503, `"outcome_unknown"`)
	for _, status := range []int{0, 200, 302, 421, 600} {
		f(nodesvc.Errorf(status, "secret"), 500, "the service failed")
	}
	f(errors.New("secret"), 500, "the service failed")
}
