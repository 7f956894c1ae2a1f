package node

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestNewNodesFollowTheNetworkOfTheOthers(t *testing.T) {
	f := func(isolations string, want bool) {
		t.Helper()
		var nodes []api.Node
		for isolation := range strings.FieldsSeq(isolations) {
			var node api.Node
			node.Meta = map[string]string{api.MetaIsolation: isolation}
			nodes = append(nodes, node)
		}
		if sharesNetwork(nodes) != want {
			t.Errorf("%s: want %v", isolations, want)
		}
	}
	f("", false)
	f("sandbox+confine sandbox", true)
	f("sandbox+confine sandbox+own-network", false)
	f("confine", false)
}
