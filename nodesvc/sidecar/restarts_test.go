package sidecar

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/solo"
)

// TestCachesNeedDatabasesAndCommand: the sidecar can restart only its own command, so a service without one must say that it has no caches.
func TestCachesNeedDatabasesAndCommand(t *testing.T) {
	f := func(caches *bool, pattern string, command []string, want string) {
		t.Helper()
		config := testConfig(newTestControl(), "127.0.0.1:1")
		config.Caches, config.SQLite, config.Command, config.Node.DataDir = caches, pattern, command, t.TempDir()
		if got := fmt.Sprint(config.Validate()); !strings.Contains(got, want) {
			t.Errorf("%q, %q: %s", pattern, command, got)
		}
	}
	f(new(true), "{key}.db", []string{"app"}, "<nil>")
	f(new(true), "{key}.db", nil, "the service's command")
	f(new(true), "", []string{"app"}, "it needs --sqlite")
	f(nil, "{key}.db", []string{"app"}, "<nil>")
	f(nil, "{key}.db", nil, "--caches=false")
	f(new(false), "{key}.db", nil, "<nil>")
	f(nil, "", nil, "<nil>")
}

// TestRestartKeepsTheNodeHealthy: failed checks do not count during a restart. An end of the new process ends the sidecar, as that of
// the first would.
func TestRestartKeepsTheNodeHealthy(t *testing.T) {
	upstream := cluster.FreeAddress(t)
	config := testConfig(solo.NewStateful(api.StateManaged), upstream)
	config.Node.DataDir, config.SQLite, config.HealthFailures = t.TempDir(), filepath.Join(t.TempDir(), "{key}.db"), 5
	config.Command = append([]string{"sh", "-c", `sleep 1; exec "$@"`, "sh"}, serviceCommand(upstream)...) // ten checks fail
	config.Stdout = io.Discard
	sidecar := openSidecar(t, config)
	<-sidecar.env.checker.Passed()
	mode := sidecar.mode.(*sqliteMode)
	service := restartedService{sidecar.env, mode.replicated.service, mode.files.databases}
	restarted := make(chan struct{})
	go func() {
		defer close(restarted)
		service.Stop(t.Context())
		service.Start(t.Context())
	}()
	for done := false; !done; {
		select {
		case <-restarted:
			done = true
		case <-time.After(10 * time.Millisecond):
		}
		if healthy, failed := sidecar.env.checker.Healthy(t.Context()), sidecar.Err(); healthy != nil || failed != nil {
			t.Errorf("health: %v, failure: %v", healthy, failed)
		}
	}
	_, _ = try(http.MethodGet, upstream, "/exit", nil)
	if <-sidecar.Done(); !strings.Contains(sidecar.Err().Error(), "exit status 7") {
		t.Error(sidecar.Err())
	}
}
