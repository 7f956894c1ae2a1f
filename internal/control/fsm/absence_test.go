package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

func TestAbsence(t *testing.T) {
	// Each change is "cause:keys:result", and the point is at the bar.
	f := func(changes, want string) {
		t.Helper()
		h := managed(t, 2)
		var point api.RingPoint
		for change := range strings.SplitSeq(changes, ", ") {
			if change == "|" {
				point = api.RingPoint(fmt.Sprint("c", h.state.History().NewestChange()))
				continue
			}
			parts := strings.Split(change, ":")
			id := h.must(history.RecordKeyChange{Cause: parts[0], Keys: parts[1]}).Change
			h.must(history.RecordData{Change: id, Result: parts[2]})
		}
		got := ""
		if absence := h.state.Past().Absence("acme", point); absence != nil {
			got = fmt.Sprintf("deleted %v, created %v", !absence.Deleted.IsZero(), !absence.Created.IsZero())
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", changes, got, want)
		}
	}
	f("|, keys create:acme:created", "deleted false, created true")
	f("keys delete:acme:deleted, |", "deleted true, created false")
	f("keys delete:acme:deleted, |, keys create:acme:created", "deleted true, created true")
	f("keys create:acme:created, |, keys delete:acme:deleted, keys create:acme:created", "")
	f("keys delete:acme:deleted, keys copy:other acme:copied, |", "")
	f("keys delete:acme:failed, keys delete:other:deleted, |, keys create:acme:failed", "")
}
