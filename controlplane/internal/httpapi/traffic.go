package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/commalist"
	"github.com/stead-io/stead/internal/control/fsm"
)

// showTraffic answers GET /v1/traffic.
func (g *proxyRoutes) showTraffic(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	window, problem := trafficWindow(query.Get("window"))
	if problem != nil {
		return problem
	}
	busiest := 0
	if text := query.Get("busiest"); text != "" {
		var err error
		if busiest, err = strconv.Atoi(text); err != nil || busiest < 1 {
			return api.NewProblem(api.CodeInvalid, "%q is not a number from 1 on", api.Truncate(text)).InField("busiest")
		}
	}
	traffic, problem := g.beats.Traffic(window, time.Now())
	if problem != nil {
		return problem
	}
	shown := *traffic // it is shared, and so are its slices
	if text := query.Get("nodes"); text != "" {
		shown.Nodes = trafficOf(shown.Nodes, commalist.Split(text))
	}
	if busiest > 0 {
		shown = busiestTraffic(shown, busiest)
	}
	if !seesKeys(r) {
		shown.Keys = nil
	}
	return writeJSON(w, http.StatusOK, shown)
}

// trafficOf returns the nodes with these ids. The given ones are sorted by id.
func trafficOf(nodes []api.NodeTraffic, ids []string) []api.NodeTraffic {
	selected := []api.NodeTraffic{}
	for _, id := range ids {
		i, found := slices.BinarySearchFunc(nodes, id, func(node api.NodeTraffic, id string) int { return strings.Compare(string(node.ID), id) })
		if found {
			selected = append(selected, nodes[i])
		}
	}
	return selected
}

// busiestTraffic keeps at most limit nodes and proxies: the failing ones, the slow ones, then the busiest.
func busiestTraffic(traffic api.Traffic, limit int) api.Traffic {
	traffic.Nodes, traffic.Proxies = slices.Clone(traffic.Nodes), slices.Clone(traffic.Proxies)
	slices.SortFunc(traffic.Nodes, func(a, b api.NodeTraffic) int {
		return cmp.Or(setFirst(a.Failing, b.Failing), setFirst(a.Slow, b.Slow), -cmp.Compare(a.Rate, b.Rate), cmp.Compare(a.ID, b.ID))
	})
	slices.SortFunc(traffic.Proxies, func(a, b api.ProxyTraffic) int {
		return cmp.Or(setFirst(a.Slow, b.Slow), -cmp.Compare(a.Rate, b.Rate), cmp.Compare(a.ID, b.ID))
	})
	traffic.Nodes = traffic.Nodes[:min(len(traffic.Nodes), limit)]
	traffic.Proxies = traffic.Proxies[:min(len(traffic.Proxies), limit)]
	return traffic
}

// setFirst orders a text before an empty one.
func setFirst(a, b string) int { return min(len(b), 1) - min(len(a), 1) }

// trafficWindow parses ?window=. The default is the shortest one.
func trafficWindow(text string) (time.Duration, *api.Problem) {
	if text == "" {
		return api.TrafficWindows[0], nil
	}
	window, err := time.ParseDuration(text)
	if err != nil || !slices.Contains(api.TrafficWindows, window) {
		var allowed []string
		for _, window := range api.TrafficWindows {
			allowed = append(allowed, shortDuration(window))
		}
		return 0, api.NewProblem(api.CodeInvalid, "%q is not one of %s", api.Truncate(text), strings.Join(allowed, ", ")).InField("window")
	}
	return window, nil
}

// shortDuration returns whole minutes as 10m instead of 10m0s.
func shortDuration(d time.Duration) string {
	if d >= time.Minute {
		return fmt.Sprintf("%dm", int(d.Minutes()))
	}
	return d.String()
}

// limitTraffic removes what is invalid from a proxy's report, and what is beyond the maxima.
func limitTraffic(report *api.TrafficReport, state *fsm.State) {
	if report == nil {
		return
	}
	report.Nodes = slices.DeleteFunc(report.Nodes[:min(len(report.Nodes), api.TrafficNodesMax)], func(n api.NodeRequests) bool { return state.Nodes.Get(n.Node) == nil })
	unknown := func(slot api.Slot) bool { return int(slot) >= state.Slots.Count() }
	report.Slots = slices.DeleteFunc(report.Slots[:min(len(report.Slots), api.TrafficBusiestMax)], func(s api.SlotRequests) bool { return unknown(s.Slot) })
	report.Keys = slices.DeleteFunc(report.Keys[:min(len(report.Keys), api.TrafficBusiestMax)], func(k api.KeyRequests) bool {
		_, err := api.DecodeKey(k.Key)
		return err != nil || unknown(k.Slot)
	})
}
