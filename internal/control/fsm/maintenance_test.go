package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestMaintenanceOfNodes(t *testing.T) {
	h := twoNodes(t)
	h.refuse(api.CodeNodeUnknown, Maintenance{Node: "n9", For: api.Duration(time.Minute)})
	h.refuse(api.CodeInvalid, Maintenance{Node: "n1", For: -1})
	h.refuse(api.CodeInvalid, Maintenance{Node: "n1", For: api.Duration(api.MaintenanceMax) + 1})
	if result := h.must(Maintenance{Node: "n1"}); result.Change != 0 || result.Note == "" {
		t.Errorf("after ending no maintenance: %+v", result)
	}
	version := h.state.Version()
	h.must(Maintenance{Node: "n1", For: api.Duration(time.Second)})
	known, now := h.state.Node("n1"), h.state.Time()
	if !known.Maintained(now) || known.Maintained(now.Add(time.Second)) || h.state.Version() != version {
		t.Errorf("got %+v at %v", known, h.state.Version())
	}
	h.must(Register{known.Registration}) // a restart does not end the maintenance
	h.must(Maintenance{Node: "n1"})
	if h.state.Node("n1").Maintained(h.state.Time()) {
		t.Error("the maintenance did not end")
	}
	change, _ := h.state.Change(h.state.changes.lastID)
	if change.cause() != "maintenance n1" || change.Detail != "ended" {
		t.Errorf("history says %+v", change)
	}
}
