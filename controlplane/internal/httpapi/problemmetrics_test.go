package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// troubledControl is a member of a cluster in which processes have failed.
type troubledControl struct {
	*fakeControl
	members   []api.Member
	proxies   []api.Proxy
	unhealthy api.NodeID
}

func (c *troubledControl) Members() []api.Member         { return c.members }
func (c *troubledControl) Proxies(time.Time) []api.Proxy { return c.proxies }
func (c *troubledControl) Unhealthy(node *ringstate.Node, _ time.Time) string {
	if node.Registration.ID == c.unhealthy {
		return "the disk hangs"
	}
	return ""
}

func (c *troubledControl) Roster() *api.Roster {
	roster := &api.Roster{}
	for _, proxy := range c.proxies {
		roster.Proxies = append(roster.Proxies, api.RosterEntry{ID: proxy.ID, Status: proxy.Status})
	}
	return roster
}

// exported returns the series of a collector, such as `node n1 down=1`: the values of its labels, and its value.
func exported(t *testing.T, collectors ...prometheus.Collector) (series []string) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collectors...)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			labels := make(map[string]string)
			for _, label := range metric.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			words := strings.Fields(strings.Join([]string{labels["role"], labels["id"], labels["kind"], labels["node"], labels["member"]}, " "))
			series = append(series, fmt.Sprintf("%s=%g", strings.Join(words, " "), metric.GetGauge().GetValue()))
		}
	}
	slices.Sort(series)
	return series
}

// TestProblemsAreNamed: the leader names each process that has a problem. Others name those that are down. A member without a leader
// only says which members it has contact with.
func TestProblemsAreNamed(t *testing.T) {
	s := newSlotServer(t)
	control := &troubledControl{fakeControl: s.fakeControl}
	f := func(want ...string) {
		t.Helper()
		if got := exported(t, problemCollector{controlOf(control)}, contactCollector{controlOf(control)}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f()
	control.members = []api.Member{
		{ID: "c1", Name: "c1", Alive: true}, {ID: "c2-1", Name: "c2"}, {ID: "c3-1", Name: "c3"}, {ID: "c3-2", Name: "c3", Alive: true},
	}
	control.proxies = []api.Proxy{
		{ID: "p1", Status: api.ProxyUp, Lag: lagMax}, {ID: "p2", Status: api.ProxyDown, Lag: 99}, {ID: "p3", Status: api.ProxyUp, Lag: lagMax + 1}, {ID: "p4", Status: api.ProxyUp, Nack: "unknown rule"},
	}
	s.status("n1", api.NodeSuspect)
	s.status("n2", api.NodeDown)
	s.status("n3", api.NodeDown)
	control.unhealthy = "n3"
	const stranded = "n3=85"
	f("c2=0", "c3=1", stranded, "node n1 suspect=1", "node n2 down=1", "node n3 down=1", "node n3 unhealthy=1", "proxy p2 down=1", "proxy p3 behind=1", "proxy p4 refuses_ring=1")

	control.unhealthy = ""
	control.follows.Store(true)
	f("c2=0", "c3=1", stranded, "node n1 suspect=1", "node n2 down=1", "node n3 down=1", "proxy p2 down=1")
	control.cutOff.Store(true)
	f("c2=0", "c3=1")
}

// TestNodesInMaintenanceAreNoProblem: the operator has announced that they are down.
func TestNodesInMaintenanceAreNoProblem(t *testing.T) {
	s := newSlotServer(t)
	f := func(want ...string) {
		t.Helper()
		if got := exported(t, problemCollector{controlOf(&troubledControl{fakeControl: s.fakeControl})}); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, node := range []api.NodeID{"n1", "n2", "n3"} {
		s.status(node, api.NodeDown)
	}
	f("n1 or n3=85", "n2=86", "n3=85", "node n1 down=1", "node n2 down=1", "node n3 down=1")
	for _, node := range []api.NodeID{"n1", "n3"} {
		s.log.Apply(ringstate.Maintenance{Node: node, For: api.Duration(time.Hour)})
	}
	f("n2=86", "node n2 down=1")
}

// TestFewProblemsAreNamed: thousands of nodes that are down make few series.
func TestFewProblemsAreNamed(t *testing.T) {
	s := newSlotServer(t)
	control := &troubledControl{fakeControl: s.fakeControl}
	for i := range 10 * problemsMax {
		control.proxies = append(control.proxies, api.Proxy{ID: api.ProxyID(fmt.Sprint("p", i)), Status: api.ProxyDown})
	}
	if got := exported(t, problemCollector{controlOf(control)}); len(got) != problemsMax {
		t.Errorf("%d series", len(got))
	}
}
