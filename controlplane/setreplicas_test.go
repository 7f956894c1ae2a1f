package controlplane

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestReplicasChangeOverHTTP changes the number of replicas and cancels that. Repeated requests get the same response.
func TestReplicasChangeOverHTTP(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) {
		config.Settings.State, config.Settings.Replicas, config.Settings.SlotBits = api.StateManaged, 2, api.SlotBitsMin
	})
	l.registerTogether(managed("n1", 1), managed("n2", 2), managed("n3", 3))
	wait.For(t, "slots on all nodes", func() bool {
		return len(l.first.local.State().History().Pending()) == 0 && len(l.first.local.State().Slots.Held()) == 3
	})
	f := func(method, path, body, key string, replicas int) (changed api.ChangeResponse) {
		t.Helper()
		response, first := l.send(method, path, body, "Idempotency-Key: "+key)
		if err := json.Unmarshal(first, &changed); err != nil || response.StatusCode != http.StatusOK || changed.Change != l.first.local.State().History().NewestChange() {
			t.Fatalf("%s %s: %d %s", method, path, response.StatusCode, first)
		}
		again, repeated := l.send(method, path, body, "Idempotency-Key: "+key)
		if again.Header.Get(api.HeaderReplayed) != "true" || string(repeated) != string(first) {
			t.Errorf("%s %s, repeated: %d %s, first %s", method, path, again.StatusCode, repeated, first)
		}
		if got := l.first.local.State().Settings.Replicas; got != replicas {
			t.Errorf("%s %s: %d replicas, want %d", method, path, got, replicas)
		}
		return changed
	}
	raised := f("PATCH", "/v1/cluster", `{"replicas":3}`, "raise", 3)
	f("POST", fmt.Sprintf("/v1/ring/changes/%d/cancel", raised.Change), "", "cancel", 2)
	if change, problem := l.first.local.State().History().Change(raised.Change); problem != nil || change.Status != api.ChangeCancelled {
		t.Errorf("the cancelled change is %+v, %v", change, problem)
	}
	response, body := l.send("PATCH", "/v1/cluster", `{"replicas":3,"min_in_sync":2}`)
	if response.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), "on its own") {
		t.Errorf("together with another setting: %d %s", response.StatusCode, body)
	}
	if response, body := l.send("PATCH", "/v1/cluster", `{"replicas":2}`); !strings.Contains(string(body), "nothing to change") {
		t.Errorf("the present number: %d %s", response.StatusCode, body)
	}
}
