package api

import (
	"testing"
	"time"
)

func TestAddSlotsInUse(t *testing.T) {
	f := func(want SlotsInUse, parts ...SlotsInUse) {
		t.Helper()
		var got SlotsInUse
		for _, part := range parts {
			got.Add(part)
		}
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	old, young := &Room{Since: time.Unix(1, 0)}, &Room{Since: time.Unix(2, 0)}
	f(SlotsInUse{Slots: 3, Idle: 2, WaitMax: 9}, SlotsInUse{Slots: 1, Idle: 2, WaitMax: 5}, SlotsInUse{Slots: 2, Idle: 1, WaitMax: 9})
	f(SlotsInUse{Slots: 2}, SlotsInUse{Slots: 1}, SlotsInUse{Slots: 1, WaitMax: 9})
	f(SlotsInUse{Slots: 2}, SlotsInUse{Slots: 1, WaitMax: 9}, SlotsInUse{Slots: 1})
	f(SlotsInUse{Oldest: old}, SlotsInUse{Oldest: young}, SlotsInUse{Oldest: old}, SlotsInUse{}, SlotsInUse{Oldest: young})
}
