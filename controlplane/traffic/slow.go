package traffic

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// A node is slow if its requests take a multiple of the time that those of its peers take. To call it so takes more than a few
// slow requests. The same applies to proxies.
//
// A request counts only if a peer had requests in its slice, because a key that has moved may do other work on its new node. The slice
// of the move itself has both nodes, so a busy key whose work changes just then can still make one look slow.
const (
	outliersMax  = 10 // the slowest requests of a node, which do not count
	peerRequests = 20 // that a node needs to be compared with others

	slowP99Factor  = 4
	slowP99Min     = 10 * time.Millisecond // difference from the other nodes' p99
	slowMeanFactor = 3
	slowMeanMin    = time.Millisecond

	pausesMin      = 5
	pausedShareMin = 0.1 // of the time
	pausedFactor   = 3
)

// pauses are the times in which a node or proxy sent no beat although one was due. While a process is suspended, or its machine is, all
// its requests wait, and so do those for which other nodes need it as a replica. So its peers may look as slow as itself.
type pauses struct {
	count   int
	total   time.Duration
	longest time.Duration
}

func (p *pauses) merge(other pauses) {
	p.count, p.total, p.longest = p.count+other.count, p.total+other.total, max(p.longest, other.longest)
}

// RecordNodePause records that a beat of a node has arrived late.
func (w *Windows) RecordNodePause(node api.NodeID, late time.Duration, now time.Time) {
	w.recordPause(late, now, func(s *slice) *counts { return countsOf(s.nodes, node) })
}

// RecordProxyPause records that a beat of a proxy has arrived late.
func (w *Windows) RecordProxyPause(proxy api.ProxyID, late time.Duration, now time.Time) {
	w.recordPause(late, now, func(s *slice) *counts { return countsOf(s.proxies, proxy) })
}

func (w *Windows) recordPause(late time.Duration, now time.Time, of func(*slice) *counts) {
	if w.since.IsZero() {
		w.since = now
	}
	for i := range w.windows {
		if s := w.windows[i].at(now.UnixNano() / int64(w.windows[i].width)); s != nil {
			of(s).pauses.merge(pauses{1, late, late})
		}
	}
}

// findSlow says of each node, or of each proxy, that is slower than its peers how much.
func findSlow[ID comparable](all map[ID]*counts, peers string, measured time.Duration) map[ID]string {
	found := make(map[ID]string)
	var p99s, means, paused []time.Duration
	for _, one := range all {
		paused = append(paused, one.pauses.total)
	}
	compared := withUsualLatencies(all)
	for _, one := range compared {
		p99s = append(p99s, one.besidePeers.Quantile(.99))
		means = append(means, one.besidePeers.Mean())
	}
	slices.Sort(p99s)
	slices.Sort(means)
	slices.Sort(paused)
	for id, one := range all {
		if text := one.slowerThan(p99s, means, peers); text != "" && compared[id] != nil {
			found[id] = text
		} else if p := one.pauses; p.count >= pausesMin && p.total.Seconds() >= pausedShareMin*measured.Seconds() && p.total >= pausedFactor*ofOthers(paused, p.total) {
			found[id] = fmt.Sprintf("it pauses again and again, for up to %v", p.longest.Round(10*time.Millisecond))
		}
	}
	return found
}

// slowerThan compares a node or proxy with its peers. The lists have the values of all, in order.
func (c *counts) slowerThan(p99s, means []time.Duration, peers string) string {
	if c.besidePeers.Total() < peerRequests || len(p99s) < 2 {
		return ""
	}
	usual := withoutSlowest(c.besidePeers, outliersMax)
	times := func(value, others time.Duration) int {
		return int(math.Round(float64(value) / float64(max(others, 1))))
	}
	p99 := c.besidePeers.Quantile(.99)
	others := ofOthers(p99s, p99)
	if p98 := usual.Quantile(.98); p98 >= slowP99Factor*others && p98-others >= slowP99Min { // p99 alone varies too much by chance
		return fmt.Sprintf("p99 is %d times that of the other %s", times(p99, others), peers)
	}
	others = ofOthers(means, c.besidePeers.Mean())
	if mean := usual.Mean(); mean >= slowMeanFactor*others && mean-others >= slowMeanMin {
		return fmt.Sprintf("requests take %d times as long as those of the other %s", times(mean, others), peers)
	}
	return ""
}

// ofOthers returns the median of a sorted list without one of its values; of two in the middle, the lower one. So a slow node is
// found even if another one is slow, too. It returns 0 if there is no other value.
func ofOthers[T time.Duration | float64](sorted []T, own T) T {
	if len(sorted) < 2 {
		return 0
	}
	middle := (len(sorted) - 2) / 2
	if own <= sorted[middle] {
		middle++
	}
	return sorted[middle]
}

// withoutSlowest returns a histogram without its slowest requests.
func withoutSlowest(from api.Latencies, count uint64) api.Latencies {
	rest := slices.Clone(from)
	for len(rest) > 0 {
		last := &rest[len(rest)-1]
		if uint64(last.Count) > count {
			last.Count -= uint32(count)
			break
		}
		count -= uint64(last.Count)
		rest = rest[:len(rest)-1]
	}
	return rest
}
