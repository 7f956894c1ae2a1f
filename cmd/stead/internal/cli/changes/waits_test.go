package changes

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func TestDescribeChange(t *testing.T) {
	f := func(change api.Change, want string) {
		t.Helper()
		if got := Describe(change); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(api.Change{ID: 11, Cause: "register n5", Detail: "planned together with change 12"}, "change 11 (register n5): planned together with change 12")
	f(api.Change{ID: 12, Cause: "out n4", Detail: "down for long", Progress: api.Progress{Done: 1, Total: 2}}, "change 12 (out n4): 1 of 2 slots; time left not known yet")
}

func TestDescribeRunning(t *testing.T) {
	f := func(progress api.Progress, want string) {
		t.Helper()
		if got := strings.Join(DescribeRunning(progress, TimeUnknown), "; "); got != want {
			t.Errorf("%+v:\ngot  %s\nwant %s", progress, got, want)
		}
	}
	soon := time.Now().Add(12300 * time.Millisecond)
	waits := []api.MoveWait{{Node: "n3", Since: time.Unix(0, 0), Slots: 410, Next: "start it"}}
	f(api.Progress{Done: 2, Total: 2}, "")
	f(api.Progress{Done: 1, Total: 2}, "time left not known yet")
	f(api.Progress{Done: 1, Total: 2, End: &soon}, "about 12s left")
	f(api.Progress{Done: 1, Total: 2, Waits: waits}, "410 slots wait for n3, which is down since 1970-01-01T00:00:00Z: start it")
	f(api.Progress{Done: 1, Total: 2, End: &soon, Blocked: []api.MoveBlocked{{Slot: 7, To: "n1", Reason: "its disk is nearly full"}}},
		"about 12s left; blocked: slot 7 to n1: its disk is nearly full")
	use := api.SlotsInUse{Slots: 3, Idle: api.Duration(2 * time.Minute), Next: "do this"}
	f(api.Progress{Done: 1, Total: 4, InUse: &use}, "3 slots wait to be idle (no socket or request for 2m0s); do this")
	use.WaitMax, use.Oldest = api.Duration(time.Hour), &api.Room{Slot: 7, Key: "lobby", Since: time.Unix(0, 0)}
	f(api.Progress{Done: 1, Total: 4, InUse: &use},
		"3 slots wait to be idle (no socket or request for 2m0s), for 1h0m0s at most; the oldest room is lobby in slot 7, since 1970-01-01T00:00:00Z; do this")
}
