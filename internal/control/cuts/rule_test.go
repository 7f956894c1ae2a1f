package cuts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// evidenceOf describes nodes n1… and proxies p1…, with broken links such as "n1>n2 p1>n3". Each proxy has checked all nodes, except for
// one that is silent: "p2?".
func evidenceOf(nodes, proxies int, broken string) evidence {
	links := strings.Fields(broken)
	e := evidence{peers: make(map[api.NodeID][]api.NodeID), proxies: make(map[api.ProxyID]api.LinkChecks)}
	for i := range nodes {
		e.nodes = append(e.nodes, api.NodeID(fmt.Sprint("n", i+1)))
	}
	for _, from := range e.nodes {
		for _, to := range e.nodes {
			if slices.Contains(links, fmt.Sprintf("%s>%s", from, to)) {
				e.peers[from] = append(e.peers[from], to)
			}
		}
	}
	for i := range proxies {
		id := api.ProxyID(fmt.Sprint("p", i+1))
		var checks api.LinkChecks
		for _, to := range e.nodes {
			switch {
			case slices.Contains(links, string(id)+"?"):
			case slices.Contains(links, fmt.Sprintf("%s>%s", id, to)):
				checks.Unreached = append(checks.Unreached, to)
			default:
				checks.Reached = append(checks.Reached, to)
			}
		}
		e.proxies[id] = checks
	}
	return e
}

func idsOf[ID ~string](found map[ID]string) string {
	return strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(found))), "[]")
}

func TestCutOffNodes(t *testing.T) {
	f := func(name string, nodes, proxies int, broken, want string) {
		t.Helper()
		if got := idsOf(evidenceOf(nodes, proxies, broken).cutOffNodes()); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	f("healthy", 3, 2, "", "")
	f("all peers of the highest id", 3, 2, "n1>n3 n2>n3", "n3")
	f("all peers of the lowest id", 3, 2, "n1>n2 n1>n3", "n1")
	f("most peers", 4, 0, "n1>n4 n2>n4", "n4")
	f("half of the peers", 5, 0, "n1>n5 n2>n5", "")
	f("one link", 3, 2, "n1>n2", "")
	f("a cluster of two", 2, 2, "n1>n2", "")
	f("a closed port in a cluster of two", 2, 2, "n1>n2 p1>n2 p2>n2", "n2")
	f("an even split", 4, 0, "n1>n3 n1>n4 n2>n3 n2>n4", "")
	f("an uneven split", 5, 0, "n1>n4 n1>n5 n2>n4 n2>n5 n3>n4 n3>n5", "n4 n5")
	f("no link works", 3, 2, "n1>n2 n1>n3 n2>n3", "")
	f("a wholly broken peer does not add to one link", 4, 0, "n1>n4 n2>n4 n3>n4 n1>n2", "n4")

	f("all proxies", 3, 2, "p1>n1 p2>n1", "n1")
	f("most proxies", 3, 3, "p1>n1 p2>n1", "n1")
	f("half of the proxies", 3, 2, "p1>n1", "")
	f("a lone proxy", 3, 1, "p1>n1", "n1")
	f("a lone proxy that reaches one node", 3, 1, "p1>n1 p1>n2", "")
	f("a lone proxy that reaches nothing", 3, 1, "p1>n1 p1>n2 p1>n3", "")
	f("a wholly broken proxy does not add to one link", 3, 3, "p1>n1 p1>n2 p1>n3 p2>n1", "")
	f("a silent proxy", 3, 2, "p1>n1 p2?", "")
	f("the only node", 1, 2, "p1>n1 p2>n1", "")
	f("more than half, by both classes", 3, 1, "n1>n3 n2>n3 p1>n1", "")
}
