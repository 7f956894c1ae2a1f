package sidecar

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestWriteLacksCopies: after a write that too few replicas have, a request that would change nothing does not succeed, unless it is safe.
func TestWriteLacksCopies(t *testing.T) {
	t.Parallel()
	g := openGated(t, keepers{memory: true})
	defer closeSidecar(t, g.sidecar)
	f := func(method string, status int, code api.Code) {
		t.Helper()
		got, err := try(method, g.sidecar.Addr(), "/", nil)
		if err != nil || got.status != status || !strings.Contains(got.body, string(code)) {
			t.Errorf("%s: got %+v, %v", method, got, err)
		}
	}
	g.control.SetMinInSync(2)
	f(http.MethodPost, http.StatusNoContent, "")
	wait.For(t, "a write that is in progress when replicas become too few", func() bool {
		g.control.SetMinInSync(1)
		time.AfterFunc(5*time.Millisecond, func() { g.control.SetMinInSync(2) })
		for {
			if err := g.sidecar.node.Alarms.Schedule(t.Context(), []byte("acme"), api.Alarm{Name: "a", Path: "/", In: 3600}); err != nil {
				return api.CodeOf(err) == api.CodeOutcomeUnknown
			}
		}
	})
	f(http.MethodPost, http.StatusServiceUnavailable, api.CodeTooFewInSync)
	f(http.MethodGet, http.StatusNoContent, "")
	g.control.SetMinInSync(1)
	f(http.MethodPost, http.StatusNoContent, "")
}
