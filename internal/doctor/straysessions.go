package doctor

import (
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
)

// A service keeps its sessions on their nodes if other nodes refuse at least strayRefusalsMin of its ids, and nearly all of them. With a
// store that its nodes share, they would refuse only a few.
const (
	strayRefusalsMin = 5
	strayRefusedMin  = 0.9
)

// reportStraySessions is a part of checkTraffic.
func reportStraySessions(f *Facts, r *report) {
	if f.Proxies == nil || f.Cluster.Settings.HasSessions() {
		return
	}
	byHeader := make(map[string]api.StraySessions)
	for _, proxy := range f.Proxies.Proxies {
		if strays := proxy.Strays; strays != nil {
			sum := byHeader[strays.Header]
			byHeader[strays.Header] = api.StraySessions{Requests: sum.Requests + strays.Requests, Refused: sum.Refused + strays.Refused}
		}
	}
	for _, header := range slices.Sorted(maps.Keys(byHeader)) {
		if sum := byHeader[header]; sum.Refused >= strayRefusalsMin && float64(sum.Refused) >= strayRefusedMin*float64(sum.Requests) {
			// The servers issue their own ids in the header of a key rule. The hash of such an id leads to any node, and only the one that has
			// issued it knows it.
			r.warn("stead cluster set sessions=header:"+header,
				"the servers issue ids in %s, and %d of %d got 400 or 404 because the key led to another node", header, sum.Refused, sum.Requests)
		}
	}
}
