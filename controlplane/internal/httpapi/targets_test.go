package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestTargetGroups(t *testing.T) {
	f := func(name string, members []api.Member, proxies []api.RosterEntry, nodes []*ringstate.Node, want ...string) {
		t.Helper()
		var got []string
		for _, group := range targetGroups("https", members, proxies, nodeTargets("https", "", nodes)) {
			l := group.Labels
			got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s://%s%s %s", l.Role, l.Instance, l.Scheme, group.Targets[0], l.Path, l.Zone)))
		}
		if got, want := strings.Join(got, "\n"), strings.Join(want, "\n"); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
	node := func(id api.NodeID, address string, status api.NodeStatus, kind api.Kind, metrics string) *ringstate.Node {
		registration := api.Registration{ID: id, Address: address, Zone: "a"}.WithKind(kind)
		if metrics != "" {
			registration.Meta[api.MetaMetrics] = metrics
		}
		return &ringstate.Node{Registration: registration, Status: status}
	}
	members, c1 := []api.Member{{Name: "c1", API: "https://10.0.0.1:7400", Alive: true}}, "member c1 https://10.0.0.1:7400/metrics"

	f("only nodes that serve metrics", members, nil, []*ringstate.Node{
		node("kv", "10.0.0.21:7500", api.NodeUp, api.KindKV, ""),
		node("sidecar", "10.0.0.22:7500", api.NodeUp, api.KindSQLite, "https://:7501/metrics"),
		node("sidecar-without-admin-port", "10.0.0.23:7500", api.NodeUp, api.KindSQLite, ""),
		node("static", "10.0.0.24:80", api.NodeUp, "", ""),
		node("static-with-exporter", "h2c://web5:80", api.NodeUp, "", "http://:9113/stats"),
		node("invalid", "10.0.0.26:80", api.NodeUp, "", "9113"),
	}, c1, "node kv https://10.0.0.21:7500/metrics a", "node sidecar https://10.0.0.22:7501/metrics a", "node static-with-exporter http://web5:9113/stats a")

	local := []api.RosterEntry{{ID: "p1", Address: "127.0.0.1:8080", Admin: "127.0.0.1:8081", Status: api.ProxyUp}, {ID: "p2", Status: api.ProxyUp}}
	f("loopback on another machine", members, local, []*ringstate.Node{node("n1", "10.0.0.22:7500", api.NodeUp, api.KindPlain, "https://[::1]:7501/metrics")}, c1)
	f("loopback on the only machine", []api.Member{{Name: "c1", API: "https://localhost:7400"}}, local, nil,
		"member c1 https://localhost:7400/metrics", "proxy p1 https://127.0.0.1:8081/metrics")

	f("down", []api.Member{members[0], {Name: "c2", API: "https://10.0.0.2:7400"}, {Name: "never-met"}},
		[]api.RosterEntry{{ID: "p1", Admin: "10.0.0.11:8081", Status: api.ProxyDown}}, []*ringstate.Node{node("n1", "10.0.0.21:7500", api.NodeDown, api.KindKV, "")},
		c1, "member c2 https://10.0.0.2:7400/metrics", "proxy p1 https://10.0.0.11:8081/metrics", "node n1 https://10.0.0.21:7500/metrics a")
	f("replaced", []api.Member{{Name: "c1", API: "https://10.0.0.9:7400"}, members[0]}, nil,
		[]*ringstate.Node{node("n1", "10.0.0.21:7500", api.NodeDown, api.KindKV, ""), node("n2", "10.0.0.21:7500", api.NodeUp, api.KindKV, "")},
		c1, "node n2 https://10.0.0.21:7500/metrics a")
	f("one name in each role", members, []api.RosterEntry{{ID: "c1", Admin: "10.0.0.1:8081", Status: api.ProxyDown}}, nil, c1, "proxy c1 https://10.0.0.1:8081/metrics")
}
