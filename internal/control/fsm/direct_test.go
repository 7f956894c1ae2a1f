package fsm

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestSettingDirect: the size can be set from its level on. Snapshots, earlier ring versions and a restore have it.
func TestSettingDirect(t *testing.T) {
	h := newHistory(t)
	large, small, off := int64(8<<20), int64(api.DirectMin-1), int64(0)
	settings := testSettings()
	settings.Direct = large
	if problem := (&history{t: t, state: New()}).apply(Bootstrap{Cluster: testCluster, Settings: settings, Level: DirectLevel - 1}).Problem; problem == nil || problem.Field != "direct" {
		t.Errorf("founding at an earlier level: %v", problem)
	}
	h.must(Level{Level: DirectLevel})
	before := h.state
	h.must(Settings{Direct: &large})
	h.refuse(api.CodeInvalid, Settings{Direct: &small})
	h.must(Settings{NoKey: api.NoKeyAny})
	if h.state.Settings.Direct != large || h.state.Version() == before.Version() {
		t.Errorf("it is %d in ring %s", h.state.Settings.Direct, h.state.Version())
	}
	decoded, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !decoded.Settings.Equal(h.state.Settings) {
		t.Errorf("a snapshot has %+v, %v", decoded, err)
	}
	saved := h.state
	h.must(Settings{Direct: &off})
	if h.state.Settings.Direct != 0 {
		t.Error("it is not off")
	}
	h.restore(saved)
	if h.state.Settings.Direct != large {
		t.Error("the restored settings lack it")
	}
}

// recordDirect records changes of the setting between others.
func recordDirect(t testing.TB) *history {
	h, random := &history{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(9, 10))
	settings := testSettings()
	settings.Direct = api.DirectMax
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: DirectLevel})
	for i := range 60 {
		size := int64(i%4) * api.DirectMin
		h.apply(randomCommand(random, h.state))
		h.must(Settings{Direct: &size})
	}
	return h
}
