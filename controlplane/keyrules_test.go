package controlplane

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/wait"
)

// TestTrailingSlashInKeyRules: a path rule with a slash at its end is stored as one for everything below, which older
// proxies refuse. A rule that an older member stored keeps its text, and so its meaning.
func TestTrailingSlashInKeyRules(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) { config.Settings.Keys = []string{"path:/t/{key}/"} })
	l.send("POST", "/v1/nodes", `{"id":"n1","address":"127.0.0.1:1","ttl":"10m"}`) // it sends no beats
	wait.For(t, "slots on the node", func() bool { return len(l.first.local.State().Slots.Held()) == 1 })
	holds := func(keys ...string) {
		t.Helper()
		if got := l.first.local.State().Settings.Keys; !slices.Equal(got, keys) {
			t.Errorf("the cluster has the rules %q, want %q", got, keys)
		}
	}
	set := func(keys string) (response api.ChangeResponse) {
		t.Helper()
		got, body := l.send("PATCH", "/v1/cluster", `{"keys":`+keys+`}`)
		if err := json.Unmarshal(body, &response); err != nil || got.StatusCode != 200 {
			t.Fatalf("%s: got %d %s", keys, got.StatusCode, body)
		}
		return response
	}
	const below = "path:/t/{key}/{rest...}"
	holds(below)
	if response := set(`["path:/t/{key}/"]`); response.Change != 0 {
		t.Errorf("the same rules again are change %d", response.Change)
	}
	set(`["path:/t/{key}/", "path:/u/{key}/"]`)
	holds(below, "path:/u/{key}/{rest...}")

	old := []string{"path:/t/{key}/"}
	if _, err := l.first.proposer.Propose(t.Context(), bySystem, ringstate.Settings{Keys: old, Force: true}); err != nil {
		t.Fatal(err)
	}
	if response := set(`["path:/t/{key}/"]`); response.Change != 0 || !strings.Contains(response.Note, below) {
		t.Errorf("the same rules again: got %+v", response)
	}
	holds(old...)
	set(`["path:/t/{key}/", "path:/t/{key}/{rest...}"]`)
	holds(old[0], below)
}

// TestPlusInKeyRules: a new query rule reads + as a space, unless the operator asks for the plus. Stored rules keep their meaning.
func TestPlusInKeyRules(t *testing.T) {
	t.Parallel()
	l := newLone(t, func(config *Config) { config.Settings.Keys = []string{"query:new", "query:old+plus"} })
	l.send("POST", "/v1/nodes", `{"id":"n1","address":"127.0.0.1:1","ttl":"10m"}`) // it sends no beats
	wait.For(t, "slots on the node", func() bool { return len(l.first.local.State().Slots.Held()) == 1 })
	f := func(patch, response, stored string) {
		t.Helper()
		if _, body := l.send("PATCH", "/v1/cluster", patch); !strings.Contains(string(body), response) {
			t.Errorf("%s: got %s, want %q", patch, body, response)
		}
		if got := strings.Join(l.first.local.State().Settings.Keys, " "); got != stored {
			t.Errorf("%s: the cluster has the rules %q, want %q", patch, got, stored)
		}
	}
	const founded, added = "query:new+space query:old", "query:new+space query:old query:more+space"
	f(`{"keys":["query:new","query:old+plus"]}`, "so already", founded)
	f(`{"keys":["query:new+space","query:old"]}`, "so already", founded)
	f(`{"keys":["query:new","query:old","query:old+space"]}`, "there twice", founded)
	f(`{"keys":["query:new","query:old","query:more"]}`, "query:old leaves + in a key", added)
	f(`{"keys":["query:new","query:old+space","query:more"]}`, "setting_guarded", added)
	f(`{"keys":["query:new+plus","query:old+space"],"force":true}`, "change", "query:new query:old+space")
}

// TestRebuildKeepsKeyRules: a new cluster that is founded with the same flag gets the meaning that the lost one had.
func TestRebuildKeepsKeyRules(t *testing.T) {
	t.Parallel()
	lost := newLone(t, func(config *Config) { config.Settings.Keys = []string{"query:room+plus"} })
	_, snapshot := lost.send("GET", "/v1/snapshot", "")
	l := newLone(t, func(config *Config) { config.Settings.Keys = []string{"query:room"} })
	if got, body := l.send("PUT", "/v1/snapshot?force=new-cluster", string(snapshot), "Content-Type: "+api.TypeSnapshot); got.StatusCode != 200 {
		t.Fatalf("got %d %s", got.StatusCode, body)
	}
	if got := l.first.local.State().Settings.Keys; !slices.Equal(got, []string{"query:room"}) {
		t.Errorf("the cluster has the rules %q", got)
	}
}
