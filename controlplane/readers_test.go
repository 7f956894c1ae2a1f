package controlplane

import (
	"bufio"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestReadersSeeNoKeys: after a key has got into all that members keep, no response to a reader has it.
func TestReadersSeeNoKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const key, operator, reader = "secret-customer", "Bearer ann-0123456789abcdef", "Bearer bob-0123456789abcdef"
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("operator ann ann-0123456789abcdef\nread-only bob bob-0123456789abcdef\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.LoadTokens(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	l := newLone(t, func(config *Config) {
		config.Tokens, config.Settings.State, config.Settings.Replicas, config.Settings.SlotBits = tokens, api.StateManaged, 1, api.SlotBitsMin
	})
	l.registerTogether(managed("n1", 1))
	wait.For(t, "slots on the node", func() bool { return len(l.first.local.State().Slots.Held()) == 1 })
	post := func(path, body string) {
		t.Helper()
		if response, content := l.send("POST", path, strings.ReplaceAll(body, "KEY", key), "Authorization: "+operator); response.StatusCode != 200 {
			t.Fatalf("%s: %s", path, content)
		}
	}
	post("/v1/ring/changes", `{"cause": "keys create KEY"}`)
	created := l.first.local.State().History().NewestChange()
	post("/v1/ring/changes", fmt.Sprintf(`{"change": %d, "result": "failed: key KEY exists"}`, created))
	post("/v1/ring/plan", `{"pin": [{"key": "KEY", "node": "n1"}], "apply": true}`)
	for _, command := range []fsm.Command{
		history.RecordKeyChange{Cause: "keys delete", Keys: key}, tenants.SuspendKey{Key: key, Reason: key + " has not paid"},
		tenants.AddDomain{Host: key + ".test", Key: key},
	} {
		if _, err := l.first.proposer.Propose(t.Context(), fsm.By("test"), command); err != nil {
			t.Fatal(err)
		}
	}
	post("/v1/nodes/n1/beat", fmt.Sprintf(`{"session": %q, "unhealthy": "KEY is stuck", "store": {"damaged": "cannot read KEY"},
		"files": {"kinds": [{"kind": "unmatched", "count": 1}], "examples": [{"kind": "unmatched", "path": "KEY.png"}]},
		"alarms": {"dead": 1, "examples": [{"key": "KEY", "name": "KEY", "path": "/KEY", "status": "dead", "error": "KEY"}]}}`, l.first.local.State().Nodes.Get("n1").Session))

	seen := make(map[string]bool) // by operators
	for _, at := range httpapi.Endpoints() {
		if at.Method != "GET" || at.Path == "/v1/events" {
			continue
		}
		for _, id := range []string{"n1", fmt.Sprint(created)} {
			target := strings.NewReplacer("{id}", id, "{slot}", "0", "{version}", "1").Replace(at.Path)
			if _, content := l.send("GET", target, "", "Authorization: "+reader); strings.Contains(string(content), key) {
				t.Errorf("a reader gets %s: %s", target, content)
			}
			_, content := l.send("GET", target, "", "Authorization: "+operator)
			seen[at.Path] = seen[at.Path] || strings.Contains(string(content), key)
		}
	}
	for _, path := range []string{"/v1/ring/changes", "/v1/ring/changes/{id}", "/v1/nodes", "/v1/nodes/{id}", "/v1/keys/suspended", "/v1/keys/pins"} {
		if !seen[path] {
			t.Errorf("an operator does not see the key in %s", path)
		}
	}
	for token, want := range map[string]bool{operator: true, reader: false} {
		if events := l.eventsUntil(token, "suspend a key"); strings.Contains(events, key) != want {
			t.Errorf("the events for %s: %s", token, events)
		}
	}
}

// eventsUntil returns all events up to the one that has a text.
func (l lone) eventsUntil(authorization, text string) (events string) {
	l.t.Helper()
	request, _ := http.NewRequestWithContext(l.t.Context(), "GET", "http://"+l.APIAddr()+"/v1/events?after=0", nil)
	request.Header.Set("Authorization", authorization)
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: wait.Limit}).Do(request)
	if err != nil {
		l.t.Fatal(err)
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); !strings.Contains(events, text); events += lines.Text() {
		if !lines.Scan() {
			l.t.Fatalf("the events end after %s", events)
		}
	}
	return events
}
