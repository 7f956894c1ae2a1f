package fsm

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// keysLevel is the level that rules on cookies, hosts and bodies need.
const keysLevel = 4

// TestKeysNeedTheirLevel checks that the cluster refuses key rules that older members refuse, while there may be such
// members.
func TestKeysNeedTheirLevel(t *testing.T) {
	settings := testSettings()
	settings.Keys = []string{"json:/user/id"}
	h := &script{t: t, state: New()}
	if problem := h.apply(Bootstrap{Cluster: testCluster, Settings: settings, Level: 3}).Problem; problem == nil || problem.Code != api.CodeUnsupported {
		t.Errorf("got %v", problem)
	}
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: keysLevel})

	h = newHistory(t)
	h.must(Level{Level: keysLevel - 1})
	h.refuse(api.CodeUnsupported, ringstate.Settings{Keys: []string{"cookie:sid"}})
	h.refuse(api.CodeUnsupported, ringstate.Settings{NoKey: api.NoKeySticky})
	h.must(ringstate.Settings{NoKey: api.NoKeyAny})
	h.must(Level{Level: keysLevel})
	h.refuse(api.CodeUnsupported, ringstate.Settings{Keys: []string{"path:/t/{key}/{rest...}"}})
	h.must(ringstate.Settings{Keys: []string{"cookie:sid", "host:{key}.example.com"}, NoKey: api.NoKeySticky})
	if got := h.state.Settings; !slices.Equal(got.Keys, []string{"cookie:sid", "host:{key}.example.com"}) || got.NoKey != api.NoKeySticky {
		t.Errorf("the settings are %+v", got)
	}
	h.refuse(api.CodeInvalid, ringstate.Settings{Keys: []string{"cookie:a b"}})
	h.refuse(api.CodeInvalid, ringstate.Settings{NoKey: "nearest"})
}

// TestStickyKeysAreGuarded: without sticky keys, clients that have one no longer find their state, so that change must be
// forced.
func TestStickyKeysAreGuarded(t *testing.T) {
	h := newHistory(t)
	h.must(Level{Level: keysLevel})
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.spread("n1")
	h.must(ringstate.Settings{NoKey: api.NoKeySticky})
	problem := h.apply(ringstate.Settings{NoKey: api.NoKeyReject}).Problem
	if problem == nil || problem.Code != api.CodeSettingGuarded || problem.Field != "no_key" {
		t.Errorf("got %v", problem)
	}
	forced := h.must(ringstate.Settings{NoKey: api.NoKeyReject, Force: true})
	change, problem := h.state.History().Change(forced.Change)
	if problem != nil || !change.Lossy {
		t.Errorf("the change is %+v, %v", change, problem)
	}
	harmless := h.must(ringstate.Settings{NoKey: api.NoKeyAny})
	change, problem = h.state.History().Change(harmless.Change)
	if problem != nil || change.Lossy {
		t.Errorf("the change is %+v, %v", change, problem)
	}
}

// TestKeysCanBeAdded: rules after the others give no request another key, so they need no force and lose no state. Below
// level 5 they are guarded, because older members refuse them.
func TestKeysCanBeAdded(t *testing.T) {
	h := newHistory(t)
	h.must(Level{Level: clusterinfo.AddKeysLevel - 1})
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.spread("n1")
	old := h.state.Settings.Keys
	added := ringstate.Settings{Keys: append(slices.Clone(old), "query:added")}
	problem := h.apply(added).Problem
	if problem == nil || problem.Code != api.CodeSettingGuarded || !strings.Contains(problem.Next, "level 5") {
		t.Errorf("below its level: got %v", problem)
	}
	h.must(Level{Level: clusterinfo.AddKeysLevel})
	for _, force := range []bool{false, true} {
		added.Keys, added.Force = append(added.Keys, "query:more"+strconv.FormatBool(force)), force
		result := h.must(added)
		change, problem := h.state.History().Change(result.Change)
		if problem != nil || change.Lossy {
			t.Errorf("the change is %+v, %v", change, problem)
		}
	}
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Keys: old})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Keys: append([]string{"query:first"}, added.Keys...)})
	h.must(ringstate.Settings{NoKey: api.NoKeyAny})
	h.refuse(api.CodeSettingGuarded, ringstate.Settings{Keys: append(added.Keys, "query:last")})
}
