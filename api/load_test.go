package api

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestLargestLoadReport(t *testing.T) {
	uses := make([]SlotUse, 1<<SlotBitsMax)
	for i := range uses {
		uses[i] = SlotUse{Slot: Slot(i), Requests: math.MaxUint64, Busy: time.Hour, Bytes: 1 << 50}
	}
	report := LoadReport{Slots: PackSlotUses(uses)}
	if read, err := report.Uses(len(uses)); err != nil || len(read) != len(uses) || len(report.Slots)*4/3 > 1000<<10 {
		t.Errorf("%d slots in %d bytes: %v", len(read), len(report.Slots), err)
	}
	if _, err := report.Uses(len(uses) - 1); err == nil {
		t.Error("a report with a slot too many is accepted")
	}
}

func FuzzLoadReport(f *testing.F) {
	f.Add(PackSlotUses([]SlotUse{{Slot: 0, Requests: 3}, {Slot: 255, Busy: time.Second, Bytes: 1 << 20}}))
	f.Add([]byte{0x80})
	f.Fuzz(func(t *testing.T, packed []byte) {
		uses, err := LoadReport{Slots: packed}.Uses(256)
		isSorted := slices.IsSortedFunc(uses, func(a, b SlotUse) int { return int(a.Slot) - int(b.Slot) })
		if err == nil && len(uses) > 0 && (!isSorted || uses[len(uses)-1].Slot > 255) {
			t.Errorf("%x has %+v", packed, uses)
		}
	})
}
