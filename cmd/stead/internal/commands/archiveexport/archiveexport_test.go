package archiveexport

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/nodesvc/archiveexport"
)

func TestSlotsWithOneCauseShareALine(t *testing.T) {
	lines := describeNotExported([]archiveexport.Failure{
		{Slot: 1, Error: "a"}, {Slot: 2, Error: "a"}, {Slot: 3, Error: "a"}, {Slot: 4, Key: "acme", Error: "a"},
		{Slot: 5, Error: "a"}, {Slot: 7, Error: "a"}, {Slot: 8, Error: "b"},
	})
	want := []string{"keys from slot 1 to slot 3: a", "key acme: a", "keys of slot 5: a", "keys of slot 7: a", "keys of slot 8: b"}
	if !slices.Equal(lines, want) {
		t.Errorf("the lines are %q", lines)
	}
}
