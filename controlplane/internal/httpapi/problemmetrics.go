package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const (
	// problemsMax is how many nodes or proxies with the same problem have a series, so that a cluster of thousands stays cheap to collect.
	problemsMax = 50
	// lagMax is how many ring versions a proxy may lack before that is a problem.
	lagMax = 5
)

// Problems of nodes and proxies, as in the label kind. A node's status is one, too.
const (
	problemDown        = "down"
	problemUnhealthy   = "unhealthy"
	problemCutOff      = "cut_off"
	problemBrokenLink  = "broken_link"
	problemBehind      = "behind"
	problemRefusesRing = "refuses_ring"
)

var (
	problemSeries = prometheus.NewDesc("stead_problem",
		"1 for each node or proxy that has a problem: down, suspect (no beat for half its ttl) or cut_off. Only the leader knows if one is unhealthy (its beats say that it cannot serve), "+
			"has a broken_link (a node or proxy cannot connect to it, or keeps losing its link), is behind (it lacks more than 5 ring versions) or refuses_ring. At most 50 for each kind; without nodes in maintenance, and without proxies that were stopped as intended.",
		[]string{"role", "id", "kind"}, nil)
	strandedSeries = prometheus.NewDesc("stead_slots_stranded",
		"Slots that are not served until this node is back, or one of these nodes; without nodes in maintenance. At most 50 series.", []string{"node"}, nil)
	memberAlive = prometheus.NewDesc("stead_control_member_alive",
		"1 if this member has had contact with the other one in the last seconds.", []string{"member"}, nil)
)

// problemCollector exports the names of processes that have a problem.
type problemCollector struct{ control Control }

// Describe implements prometheus.Collector.
func (problemCollector) Describe(out chan<- *prometheus.Desc) {
	out <- problemSeries
	out <- strandedSeries
}

// Collect implements prometheus.Collector.
func (c problemCollector) Collect(out chan<- prometheus.Metric) {
	if !c.control.Replica.IsLeader() && !(c.control.Replica.HasLeaderContact() && c.control.Replica.CaughtUp()) {
		return // what this member knows may be old
	}
	now, counts := time.Now(), make(map[[2]string]int)
	export := func(role transport.Role, id, kind string) {
		if key := [2]string{string(role), kind}; counts[key] < problemsMax {
			counts[key]++
			out <- prometheus.MustNewConstMetric(problemSeries, prometheus.GaugeValue, 1, string(role), id, kind)
		}
	}
	state, anyDown := c.control.Replica.State(), false
	for _, node := range state.Nodes.List() {
		anyDown = anyDown || node.Status == api.NodeDown
		isPlanned := node.Left || node.GoneSince != 0
		hasLeftRing := isPlanned && node.Away && state.Ring().CanLend(node)
		if node.Maintained(now) || hasLeftRing {
			continue
		}
		if kind := c.linkProblem(node); kind != "" {
			export(transport.RoleNode, string(node.Registration.ID), kind)
		}
		if node.Status == api.NodeUp {
			continue
		}
		export(transport.RoleNode, string(node.Registration.ID), string(node.Status))
		if c.control.Beats.Unhealthy(node, now) != "" {
			export(transport.RoleNode, string(node.Registration.ID), problemUnhealthy)
		}
	}
	c.collectProxies(now, func(id api.ProxyID, kind string) {
		if kind != problemDown || !state.Settings.Added { // the first service reports that for all
			export(transport.RoleProxy, string(id), kind)
		}
	})
	if anyDown {
		collectStranded(out, state, now)
	}
}

// linkProblem returns the kind of a node's problem with its callers; "" if there is none.
func (c problemCollector) linkProblem(node *ringstate.Node) string {
	if node.CutOff != "" {
		return problemCutOff
	}
	brokenFrom, _ := c.control.Links.LinksTo(node)
	if brokenFrom.IsZero() && c.control.Links.FlappingFrom(node).IsZero() {
		return ""
	}
	return problemBrokenLink
}

// contactCollector exports which other members this one has contact with.
type contactCollector struct{ control Control }

// Describe implements prometheus.Collector.
func (contactCollector) Describe(out chan<- *prometheus.Desc) { out <- memberAlive }

// Collect implements prometheus.Collector. While a member is replaced, two have the same name.
func (c contactCollector) Collect(out chan<- prometheus.Metric) {
	alive := make(map[string]bool)
	for _, member := range c.control.Members.Members() {
		if member.ID != c.control.Replica.ID() {
			alive[member.Name] = alive[member.Name] || member.Alive
		}
	}
	for name, isAlive := range alive {
		out <- prometheus.MustNewConstMetric(memberAlive, prometheus.GaugeValue, asNumber(isAlive), name)
	}
}

// collectProxies exports the problems of proxies. Other members than the leader only have the roster.
func (c problemCollector) collectProxies(now time.Time, export func(api.ProxyID, string)) {
	if !c.control.Replica.IsLeader() {
		if roster := c.control.Roster.Roster(); roster != nil {
			for _, proxy := range roster.Proxies {
				switch {
				case proxy.Status == api.ProxyDown:
					export(proxy.ID, problemDown)
				case proxy.CutOff != "":
					export(proxy.ID, problemCutOff)
				}
			}
		}
		return
	}
	for _, proxy := range c.control.Beats.Proxies(now) {
		switch {
		case proxy.Status == api.ProxyDown:
			export(proxy.ID, problemDown)
		case proxy.CutOff != "":
			export(proxy.ID, problemCutOff)
		case proxy.Nack != "":
			export(proxy.ID, problemRefusesRing)
		case proxy.Lag > lagMax:
			export(proxy.ID, problemBehind)
		}
	}
}

// collectStranded exports the nodes that most stranded slots wait for.
func collectStranded(out chan<- prometheus.Metric, state *fsm.State, now time.Time) {
	stranded := strandedSlots(state)
	maps.DeleteFunc(stranded, func(nodes string, _ int) bool { return allMaintained(state, nodes, now) })
	groups := slices.SortedFunc(maps.Keys(stranded), func(a, b string) int { return cmp.Or(cmp.Compare(stranded[b], stranded[a]), cmp.Compare(a, b)) })
	for _, nodes := range groups[:min(len(groups), problemsMax)] {
		out <- prometheus.MustNewConstMetric(strandedSeries, prometheus.GaugeValue, float64(stranded[nodes]), nodes)
	}
}

// allMaintained reports whether all nodes of a group in api.StrandedSlots are in maintenance.
func allMaintained(state *fsm.State, nodes string, now time.Time) bool {
	for id := range strings.SplitSeq(nodes, " or ") {
		if node := state.Nodes.Get(api.NodeID(id)); node == nil || !node.Maintained(now) {
			return false
		}
	}
	return true
}
