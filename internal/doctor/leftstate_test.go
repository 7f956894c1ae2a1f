package doctor

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// movedPast is a member in whose history change 5 has moved slot 0 from web1, slot 1 from web2 and slot 2 from cache, all to web3.
type movedPast struct {
	Asker
	primaries []int
}

func (movedPast) DiffChange(context.Context, api.ChangeID) (api.RingDiff, error) {
	diff := api.RingDiff{From: api.Version{Generation: 1, Number: 4}}
	for slot, from := range []api.NodeID{"web1", "web2", "cache"} {
		diff.Slots = append(diff.Slots, api.SlotDiff{Slot: api.Slot(slot), Before: api.SlotOwner{Replicas: []api.NodeID{from}}})
	}
	return diff, nil
}

func (p movedPast) PrimariesAt(context.Context, api.RingPoint) (api.RingPrimaries, error) {
	return api.RingPrimaries{Nodes: []api.PrimaryNode{{ID: "web1"}, {ID: "web2"}, {ID: "web3"}}, Primaries: p.primaries}, nil
}

func TestLeftStateIsARemark(t *testing.T) {
	f := func(age time.Duration, primaries []int, want ...Finding) {
		t.Helper()
		now := time.Now()
		facts := &Facts{
			Cluster: &api.Cluster{Settings: api.Settings{State: api.StateNone}, Time: now},
			Changes: []api.Change{{ID: 5, Kind: "plan", Cause: "drain web1", Time: now.Add(-age), LeavesState: 3}},
			Nodes: &api.NodeList{Nodes: []api.Node{
				{ID: "web1", OnDown: api.OnDownWait, Draining: true}, {ID: "web3", OnDown: api.OnDownWait}, {ID: "cache", OnDown: api.OnDownReset},
			}},
		}
		askLeftState(t.Context(), movedPast{primaries: primaries}, facts)
		r := &report{check: "history"}
		checkHistory(facts, r)
		if !slices.Equal(r.findings, want) {
			t.Errorf("got %+v, want %+v", r.findings, want)
		}
	}
	f(time.Hour, []int{2, 2, 2}, Finding{Level: OK, Check: "history", What: "change 5 (drain web1) has left state behind: that of 1 slot on web1, 1 slot on web2",
		Do: "to get it back: stead nodes undrain web1; then register web2 again; then stead ring rollback 1-4"})
	f(time.Hour, []int{0, 1, 2})
	f(25*time.Hour, []int{2, 2, 2})
}
