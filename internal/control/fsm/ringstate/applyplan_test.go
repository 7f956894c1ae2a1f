package ringstate

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestLongCausesAreCut(t *testing.T) {
	var edits Edits
	for i := range 20 {
		edits.Drain = append(edits.Drain, api.NodeID(fmt.Sprintf("n%d", i)))
	}
	want := "drain n0, drain n1, drain n2, drain n3, drain n4, drain n5, drain n6, drain n7, and 12 more"
	if got := (ApplyPlan{Edits: edits}).words(); got != want {
		t.Errorf("got %q", got)
	}
}
