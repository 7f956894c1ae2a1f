package controlplane

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestSetDirectOverHTTP sets the size from which on bodies go directly. A note says if no node can be reached by clients.
func TestSetDirectOverHTTP(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(*Config) {})
	f := func(body string, status int, direct int64, note bool) {
		t.Helper()
		response, text := l.send("PATCH", "/v1/cluster", body)
		var changed api.ChangeResponse
		if err := json.Unmarshal(text, &changed); err != nil || response.StatusCode != status || strings.Contains(changed.Note, "public address") != note {
			t.Errorf("%s: %d %s", body, response.StatusCode, text)
		}
		if got := l.first.local.State().Settings.Direct; got != direct {
			t.Errorf("%s: the setting is %d, want %d", body, got, direct)
		}
	}
	f(`{"direct":8388608}`, http.StatusOK, 8<<20, true)
	f(`{"direct":1000}`, http.StatusBadRequest, 8<<20, false)
	f(`{"direct":0}`, http.StatusOK, 0, false)
	registration := api.Registration{ID: "n1", Address: "127.0.0.1:1", PublicAddress: "n1.example:443", Lease: api.LeaseNone}
	if _, err := l.first.proposer.Propose(t.Context(), fsm.By("test"), ringstate.Register{Registration: registration}); err != nil {
		t.Fatal(err)
	}
	f(`{"direct":65536,"no_key":"any"}`, http.StatusOK, 1<<16, false)
}
