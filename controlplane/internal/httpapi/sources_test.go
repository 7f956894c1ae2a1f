package httpapi

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestSourceTurns(t *testing.T) {
	var turns sourceTurns
	now, term, isNewLeader := time.Unix(1000, 0), uint64(1), false
	f := func(source string, asked api.SourceTurn, want bool) {
		t.Helper()
		if got := turns.take(source, asked, term, isNewLeader, now); got != want {
			t.Errorf("%s, %+v: got %t", source, asked, got)
		}
	}
	const lasts = api.Duration(10 * time.Second)
	first, second := api.SourceTurn{Copy: "first", For: lasts}, api.SourceTurn{Copy: "second", For: lasts}
	f("web", first, true)
	f("web", second, false)
	f("other", second, true)
	now = now.Add(9 * time.Second)
	f("web", first, true)
	now = now.Add(9 * time.Second)
	f("web", second, false)
	now = now.Add(time.Second)
	f("web", second, true)
	first.Held, second.Held = true, true
	f("web", first, false)

	term, isNewLeader, first.Held = 2, true, false
	f("web", first, false)
	f("web", second, true)
	isNewLeader = false
	f("web", api.SourceTurn{Copy: "first"}, false) // it cannot end another's turn
	f("web", api.SourceTurn{Copy: "second"}, true)
	f("web", first, true)
}
