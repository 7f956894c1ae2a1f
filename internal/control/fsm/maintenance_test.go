package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestMaintenanceOfNodes(t *testing.T) {
	h := twoNodes(t)
	h.refuse(api.CodeNodeUnknown, ringstate.Maintenance{Node: "n9", For: api.Duration(time.Minute)})
	h.refuse(api.CodeInvalid, ringstate.Maintenance{Node: "n1", For: -1})
	h.refuse(api.CodeInvalid, ringstate.Maintenance{Node: "n1", For: api.Duration(api.MaintenanceMax) + 1})
	if result := h.must(ringstate.Maintenance{Node: "n1"}); result.Change != 0 || result.Note == "" {
		t.Errorf("after ending no maintenance: %+v", result)
	}
	version := h.state.Version()
	h.must(ringstate.Maintenance{Node: "n1", For: api.Duration(time.Second)})
	known, now := h.state.Nodes.Get("n1"), h.state.Time()
	if !known.Maintained(now) || known.Maintained(now.Add(time.Second)) || h.state.Version() != version {
		t.Errorf("got %+v at %v", known, h.state.Version())
	}
	h.must(ringstate.Register{Registration: known.Registration}) // a restart does not end the maintenance
	h.must(ringstate.Maintenance{Node: "n1"})
	if h.state.Nodes.Get("n1").Maintained(h.state.Time()) {
		t.Error("the maintenance did not end")
	}
	change, _ := h.state.History().Change(h.state.History().NewestChange())
	if change.Cause() != "maintenance n1" || change.Detail != "ended" {
		t.Errorf("history says %+v", change)
	}
}
