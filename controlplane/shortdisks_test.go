package controlplane

import (
	"testing"

	"github.com/stead-io/stead/api"
)

func TestChooseShort(t *testing.T) {
	f := func(room, primaryRoom uint64, want bool) {
		t.Helper()
		if got := chooseShort([]api.ShortDisk{{Node: "n2", Room: room, Size: 1000}}, primaryRoom); (got != nil) != want {
			t.Errorf("room %d beside %d: %v", room, primaryRoom, got)
		}
	}
	f(800, 900, false)
	f(200, 100, false)
	f(199, 100, true)
	f(250, 3000, true)
}
