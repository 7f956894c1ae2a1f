package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// roomsControl has a node n1 that reports slots in use.
type roomsControl struct {
	*fakeControl
	use api.SlotsInUse
}

func (c *roomsControl) MovesOf(id api.NodeID, _ time.Time) *api.Moves {
	if id != "n1" {
		return nil
	}
	return &api.Moves{InUse: &c.use}
}

// newRoomsControl returns a cluster of state hooks, and its running change, which wants the slots 0 to 2 of n1 on n2.
func newRoomsControl(t *testing.T) (*roomsControl, *history.Change) {
	founding := fakelog.Founding()
	founding.Level, founding.Settings.State = clusterinfo.ManagedLevel, api.StateHooks
	c := &roomsControl{fakeControl: &fakeControl{log: fakelog.New(t, founding)}}
	rows := make([]ring.NodeIndex, c.State().Slots.Count())
	for i, id := range []string{"n1", "n2"} {
		c.log.Apply(ringstate.Register{Registration: api.Registration{
			ID: api.NodeID(id), Address: fmt.Sprintf("127.0.0.1:%d", i+1), State: api.StateHooks, StoreID: storeOf(id),
		}.WithDefaults()})
		rows[0], rows[1], rows[2] = ring.NodeIndex(i), ring.NodeIndex(i), ring.NodeIndex(i)
		newest, _ := c.State().History().Changes(0, 1)
		c.log.Apply(ringstate.Want{PlanBase: c.State().Ring().PlanBase(), Want: wanttable.Pack(rows), Changes: []api.ChangeID{newest[0].ID}})
	}
	return c, c.State().History().RunningChanges()[0]
}

func TestChangeShowsSlotsInUse(t *testing.T) {
	c, change := newRoomsControl(t)
	history := &historyRoutes{progress: &progressReporter{replica: c, beats: c, links: c}}
	f := func(use api.SlotsInUse, slots int, next string) {
		t.Helper()
		c.use = *limitInUse(&use)
		progress := history.show(c.State().Past(), change, true).Progress
		if got := progress.InUse; got == nil || got.Slots != slots || !strings.HasPrefix(got.Next, next) || progress.End != nil {
			t.Errorf("got %+v, ending %v", got, progress.End)
		}
		forReaders, _ := json.Marshal([]any{history.show(c.State().Past(), change, false), nodeWithoutKeys(api.Node{Moves: c.MovesOf("n1", time.Now())})})
		if strings.Contains(string(forReaders), "lobby") {
			t.Errorf("a reader sees the key: %s", forReaders)
		}
	}
	lobby := &api.Room{Slot: 1, Key: "lobby"}
	f(api.SlotsInUse{Slots: 2, Oldest: lobby}, 2, "to end that room: stead keys suspend lobby")
	f(api.SlotsInUse{Slots: 9, Oldest: lobby}, 3, "to end that room: stead keys suspend lobby") // the others move for another change
	f(api.SlotsInUse{Slots: 9, Oldest: &api.Room{Slot: 5, Key: "lobby"}}, 3, "to leave the slots")
	f(api.SlotsInUse{Slots: 1, Oldest: &api.Room{Slot: 60000, Key: "lobby"}}, 1, "to leave the slots")
}

func TestTypedKey(t *testing.T) {
	f := func(key, want string) {
		t.Helper()
		if got := typedKey(api.EncodeKey([]byte(key))); got != want {
			t.Errorf("%q: got %s, want %s", key, got, want)
		}
	}
	f("room-1", "room-1")
	f("a b/$c", "'a b/$c'")
	f("~ann", "'~ann'")
	for _, key := range []string{"", "--all", "it's", `a\`, "a\nb", "\xff"} {
		f(key, "KEY")
	}
}

func TestSlotsInUseInBeatsAreLimited(t *testing.T) {
	if got := limitInUse(&api.SlotsInUse{Slots: -1}); got != nil {
		t.Errorf("got %+v", got)
	}
	got := limitInUse(&api.SlotsInUse{Slots: 1, Next: "do this", Oldest: &api.Room{Key: "not encoded"}})
	if *got != (api.SlotsInUse{Slots: 1}) {
		t.Errorf("got %+v", got)
	}
}
