package fsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestSettingDirect: the size can be set from its level on. Snapshots, earlier ring versions and a restore have it.
func TestSettingDirect(t *testing.T) {
	h := newHistory(t)
	large, small, off := int64(8<<20), int64(api.DirectMin-1), int64(0)
	settings := testSettings()
	settings.Direct = large
	if problem := (&script{t: t, state: New()}).apply(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.DirectLevel - 1}).Problem; problem == nil || problem.Field != "direct" {
		t.Errorf("founding at an earlier level: %v", problem)
	}
	h.must(Level{Level: clusterinfo.DirectLevel})
	before := h.state
	h.must(ringstate.Settings{Direct: &large})
	h.refuse(api.CodeInvalid, ringstate.Settings{Direct: &small})
	h.must(ringstate.Settings{NoKey: api.NoKeyAny})
	if h.state.Settings.Direct != large || h.state.Version() == before.Version() {
		t.Errorf("it is %d in ring %s", h.state.Settings.Direct, h.state.Version())
	}
	decoded, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !decoded.Settings.Equal(h.state.Settings) {
		t.Errorf("a snapshot has %+v, %v", decoded, err)
	}
	saved := h.state
	h.must(ringstate.Settings{Direct: &off})
	if h.state.Settings.Direct != 0 {
		t.Error("it is not off")
	}
	h.restore(saved)
	if h.state.Settings.Direct != large {
		t.Error("the restored settings lack it")
	}
}

// recordDirect records changes of the setting between others.
func recordDirect(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(9, 10))
	settings := testSettings()
	settings.Direct = api.DirectMax
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.DirectLevel})
	for i := range 60 {
		size := int64(i%4) * api.DirectMin
		h.apply(randomCommand(random, h.state))
		h.must(ringstate.Settings{Direct: &size})
	}
	return h
}
