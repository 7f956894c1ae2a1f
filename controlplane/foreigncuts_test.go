package controlplane

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

func TestServicesLeaveOneProxy(t *testing.T) {
	var cuts foreignCuts
	proxies := []api.RosterEntry{{ID: "p1", Status: api.ProxyUp}, {ID: "p2", Status: api.ProxyUp}}
	f := func(service uint64, cutOff api.ProxyID, wantMarked ...bool) {
		t.Helper()
		cuts.set(&fsm.State{Founded: service}, []api.RosterEntry{{ID: cutOff, CutOff: "it reaches no node"}})
		if !cuts.takeChange() || cuts.takeChange() {
			t.Error("the change does not count once")
		}
		for i, proxy := range cuts.addTo(proxies) {
			if (proxy.CutOff != "") != wantMarked[i] || cuts.reasonOf(proxy.ID) != proxy.CutOff {
				t.Errorf("%s has the mark %q", proxy.ID, proxy.CutOff)
			}
		}
	}
	f(1, "p1", true, false)
	f(2, "p2", false, false)
	f(1, "p2", false, true)
}
