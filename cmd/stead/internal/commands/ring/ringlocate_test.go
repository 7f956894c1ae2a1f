package ring

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// TestAddReplicas: the output says to which of several nodes requests go.
func TestAddReplicas(t *testing.T) {
	f := func(want string, replicas ...api.LocationNode) {
		t.Helper()
		var table output.Table
		var got strings.Builder
		AddReplicas(&table, api.Location{Replicas: replicas})
		if err := table.Write(&got); err != nil || got.String() != want {
			t.Errorf("%v: got\n%swant\n%s", err, &got, want)
		}
	}
	n1 := api.LocationNode{ID: "n1", Address: "n1:1", Status: "up"}
	n2 := api.LocationNode{ID: "n2", Address: "n2:1", Status: "down"}
	f("primary   n1 at n1:1, up\nfollower  n2 at n2:1, down\n", n1, n2)
	f("primary  none: the slot is unassigned\n")
}
