package watchdog

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// After three failures in a row the service is unhealthy, after one success healthy again.
func TestHealthFailures(t *testing.T) {
	checker := NewChecker(nil, Checks{Failures: 3}, slog.New(slog.DiscardHandler))
	run := func(results string, healthy bool) {
		t.Helper()
		checker.recordResult(nil, 0)
		failed := 0
		for _, result := range results {
			if result == '+' {
				failed = 0
				checker.recordResult(nil, 0)
				continue
			}
			failed++
			checker.recordResult(io.EOF, failed)
		}
		if got := checker.Healthy(t.Context()) == nil; got != healthy {
			t.Errorf("after %s: healthy %t", results, got)
		}
	}
	run("--", true)
	run("---", false)
	run("--+--", true)
	run("-----+", true)
}

// A service without the path of the health check will never be healthy: the log says so at the first check, and what to do.
func TestHealthPathIsMissing(t *testing.T) {
	service := httptest.NewServer(http.NotFoundHandler())
	defer service.Close()
	var log strings.Builder
	forwarder := forward.New(service.Listener.Addr().String())
	defer forwarder.Close()
	checker := NewChecker(forwarder, Checks{Path: "/healthz", Interval: wait.Limit, Failures: 1000}, slog.New(slog.NewTextHandler(&log, nil)))
	checker.Complete = func(*http.Request, []byte) {}
	for range 3 {
		checker.recordResult(checker.check(t.Context()), 0)
	}
	if strings.Count(log.String(), "set --health to one that it has") != 1 {
		t.Errorf("the log has:\n%s", log.String())
	}
}
