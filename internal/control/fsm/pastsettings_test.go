package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestPastSettings: a change from below the level is known too, and the settings outlast the ring versions and a snapshot.
func TestPastSettings(t *testing.T) {
	h := &script{t: t, state: New()}
	h.must(Bootstrap{Cluster: testCluster, Settings: testSettings(), Level: api.PastSettingsLevel - 1})
	first := strings.Join(testSettings().Keys, ",")
	h.must(ringstate.Settings{Keys: []string{"header:X-Tenant"}, NoKey: api.NoKeyAny})
	check := func(state *State) {
		t.Helper()
		past := state.Past()
		want := "[keys: " + first + " -> header:X-Tenant no-key: reject -> any]"
		diff, problem := past.DiffChange("c2")
		if got := fmt.Sprint(past.SettingsOf(2)); got != want || problem != nil || fmt.Sprint(diff.Settings) != want {
			t.Errorf("the change has %s, and its difference %v: %v", got, diff.Settings, problem)
		}
		then, problem := past.Ring("c1", state.Time())
		if problem != nil || then.Primaries().Settings["keys"] != first || then.Settings.HashKey != "" {
			t.Fatalf("the first ring has %+v: %v", then.Settings, problem)
		}
		if location, _ := past.Locate([]byte("acme"), then); strings.Join(location.Past.Keys, ",") != first {
			t.Errorf("a location has the rules %v", location.Past.Keys)
		}
		if rules := past.KeyRulesChanges(); len(rules) != 1 || rules[0].Change != 2 || past.SettingsOf(1) != nil {
			t.Errorf("the changes of the rules are %+v", rules)
		}
	}
	check(h.state)
	h.must(Level{Level: api.PastSettingsLevel})
	h.must(ringstate.Settings{Cache: new(true)})
	withoutVersions := *h.state
	withoutVersions.history = withoutVersions.history.WithoutVersions()
	var snapshot bytes.Buffer
	if err := withoutVersions.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	decoded, err := DecodeState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	check(decoded)
	if got := fmt.Sprint(decoded.Past().SettingsOf(3)); got != "[cache: off -> on]" {
		t.Errorf("the last change has %s", got)
	}
}
