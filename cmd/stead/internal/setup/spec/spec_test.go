package spec

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestKindWithMoveWhenIdle(t *testing.T) {
	f := func(idle string, kind api.Kind, state api.State) {
		t.Helper()
		s := Spec{Command: []string{"game"}, Sections: map[string]Section{Node: {{Name: "move-when-idle", Values: []string{idle}}}}}
		if s.Kind() != kind || s.State() != state {
			t.Errorf("%s: got kind %s and state %s, want %s and %s", idle, s.Kind(), s.State(), kind, state)
		}
	}
	f("2m", api.KindRooms, api.StateHooks)
	f("0s", api.KindPlain, api.StateNone)
}
