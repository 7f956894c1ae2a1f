package cuts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// A link that always works again before BrokenAfter leads to no verdict, although requests wait each time. So the watch counts the outages
// of each link, and names those that have many. It moves nothing because of them.
const (
	// flapsMin is how many outages within flapMemory make a link a flapping one.
	flapsMin   = 3
	flapMemory = 2 * time.Minute
	// outageMin is how long a link must fail for an outage. It is longer than one check of a proxy stays in the beats, and shorter than
	// the second after which TCP repeats a lost SYN.
	outageMin = 700 * time.Millisecond
	// punctualGapMax is the longest time between two beats of a caller that has enough CPU to notice a connection in time.
	punctualGapMax = 2 * api.NodeBeatInterval
)

// link leads from a node or from a proxy to a node.
type link struct {
	node  api.NodeID
	proxy api.ProxyID
	to    api.NodeID
}

// outages is what is known about a link that has failed lately.
type outages struct {
	times   []time.Time // of the last flapsMin
	isGoing bool        // the link has not been seen to work since the last one
}

// countOutages updates the outages of all links with the last reports.
func (w *Watch) countOutages(now time.Time) {
	for _, node := range w.listed {
		w.countOutagesOf(link{node: node.ID}, &node.reporter, now)
	}
	for id, proxy := range w.proxies {
		w.countOutagesOf(link{proxy: id}, &proxy.reporter, now)
	}
	maps.DeleteFunc(w.outages, func(l link, known *outages) bool {
		last := known.times[len(known.times)-1]
		return w.isExplained(l) || now.Sub(last) > flapMemory
	})
	for l, known := range w.outages {
		known.isGoing = known.isGoing && !w.works(l)
	}
	w.flapping = w.findFlapping(now)
}

func (w *Watch) countOutagesOf(l link, from *reporter, now time.Time) {
	for id := range from.unreached {
		l.to = id
		if w.isExplained(l) || !from.hasOutage(w.nodes[id]) {
			continue
		}
		known := w.outages[l]
		if known == nil {
			known = &outages{}
			w.outages[l] = known
		}
		if !known.isGoing {
			earlier := known.times[max(len(known.times)-(flapsMin-1), 0):]
			known.times, known.isGoing = append(earlier, now), true
		}
	}
}

// hasOutage reports whether the link to a node has failed for long enough, and neither a restart nor a pause may be the cause. The signs
// of life of a node without peers may be too rare to show a restart, so only a link that counts as broken has an outage there.
func (r *reporter) hasOutage(to *nodeRecord) bool {
	began := r.unreached[to.ID]
	wereSteady := began.After(r.punctualSince) && began.Sub(to.onTimeSince) >= BrokenAfter && began.Sub(to.registered) >= checkingMax
	switch {
	case !wereSteady || to.BeatGapMax == 0:
		return false
	case to.HasPeers:
		return r.failingFor(to) >= outageMin
	default:
		return r.failingFor(to) >= BrokenAfter
	}
}

// isExplained reports whether an end of a link is gone, or has a mark, which names the fault already.
func (w *Watch) isExplained(l link) bool {
	if to := w.nodes[l.to]; to == nil || to.IsCutOff {
		return true
	}
	if l.proxy != "" {
		return w.proxies[l.proxy] == nil || w.markedProxies[l.proxy]
	}
	return w.nodes[l.node] == nil || w.nodes[l.node].IsCutOff
}

// works reports whether the caller's last beat shows that a link works. A proxy says so only if it was asked, and no node connects to one
// that is down.
func (w *Watch) works(l link) bool {
	if l.proxy != "" {
		return slices.Contains(w.proxies[l.proxy].reached, l.to)
	}
	_, isUnreached := w.nodes[l.node].unreached[l.to]
	return !isUnreached && !w.nodes[l.to].IsDown
}

func (w *Watch) findFlapping(now time.Time) map[api.NodeID]api.Callers {
	var flapping []link
	for l, known := range w.outages {
		if len(known.times) == flapsMin && now.Sub(known.times[0]) <= flapMemory {
			flapping = append(flapping, l)
		}
	}
	if len(flapping) == 0 {
		return nil
	}
	slices.SortFunc(flapping, func(a, b link) int { return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.proxy, b.proxy)) })
	found := make(map[api.NodeID]api.Callers)
	for _, l := range flapping {
		callers := found[l.to]
		if l.proxy != "" {
			callers.Proxies = append(callers.Proxies, l.proxy)
		} else {
			callers.Nodes = append(callers.Nodes, l.node)
		}
		found[l.to] = callers
	}
	return found
}

// FlappingFrom returns whose link to a node keeps failing, unless a mark explains that. The result must not be changed.
func (w *Watch) FlappingFrom(id api.NodeID) api.Callers { return w.flapping[id] }
