package controlplane

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/traffic"
	"github.com/stead-io/stead/internal/control/fsm"
)

// trafficWindows has what the proxies have reported to this leader about requests. A new leader starts without it.
type trafficWindows struct {
	mu      sync.Mutex
	windows *traffic.Windows
	sums    map[time.Duration]trafficSum // the last one of each window, so that many readers cost no more than one
}

type trafficSum struct {
	end     time.Time
	version api.Version // of the ring
	traffic *api.Traffic
}

func newTrafficWindows() *trafficWindows {
	return &trafficWindows{windows: traffic.New(), sums: make(map[time.Duration]trafficSum)}
}

// useTraffic calls f with what the proxies have reported, if this member is the leader.
func (b *beats) useTraffic(f func(*traffic.Windows)) {
	if leader := b.local.leading.Load(); leader != nil {
		leader.traffic.mu.Lock()
		defer leader.traffic.mu.Unlock()
		f(leader.traffic.windows)
	}
}

// lifeOf returns the zero value for a node that is not registered.
func (b *beats) lifeOf(id api.NodeID) traffic.Life {
	node := b.local.State().Nodes.Get(id)
	if node == nil {
		return traffic.Life{}
	}
	return traffic.Life{Session: node.Session, Since: node.Since}
}

// lateness returns how much later than usual a beat has arrived, 0 if that is no sign of a pause. ago is the time since the previous
// one. After the ttl, the process is down, and there are other signs.
func lateness(ago, ttl time.Duration) time.Duration {
	if interval := min(api.NodeBeatInterval, ttl/8); 2*interval < ago && ago < ttl {
		return ago - interval
	}
	return 0
}

// Traffic sums up what the proxies have reported about a window of time. The result must not be changed.
func (b *beats) Traffic(window time.Duration, now time.Time) (*api.Traffic, *api.Problem) {
	leader := b.local.leading.Load()
	if leader == nil {
		return nil, noLeader()
	}
	return leader.traffic.sum(b.local.State(), window, now), nil
}

// sum sums up a window of time, unless it has done so for the same end and ring version.
func (t *trafficWindows) sum(state *fsm.State, window time.Duration, now time.Time) *api.Traffic {
	end := traffic.End(now)
	t.mu.Lock()
	defer t.mu.Unlock()
	if sum := t.sums[window]; sum.traffic != nil && sum.end.Equal(end) && sum.version == state.Version() {
		return sum.traffic
	}
	sum := t.windows.Sum(window, now)
	placeTraffic(sum, state)
	t.sums[window] = trafficSum{end, state.Version(), sum}
	return sum
}

// placeTraffic adds the nodes of slots and keys, and the nodes without requests. It removes those that are no longer registered.
func placeTraffic(sum *api.Traffic, state *fsm.State) {
	primary := func(slot api.Slot) api.NodeID {
		if node := state.Nodes.At(state.Slots.At(slot).Primary); node != nil {
			return node.Registration.ID
		}
		return ""
	}
	for i := range sum.Slots {
		sum.Slots[i].Node = primary(sum.Slots[i].Slot)
	}
	for i := range sum.Keys {
		sum.Keys[i].Node = primary(sum.Keys[i].Slot)
	}
	reported := make(map[api.NodeID]api.NodeTraffic, len(sum.Nodes))
	for _, node := range sum.Nodes {
		reported[node.ID] = node
	}
	sum.Nodes = []api.NodeTraffic{}
	for _, node := range state.Nodes.List() {
		shown := reported[node.Registration.ID]
		shown.ID = node.Registration.ID
		sum.Nodes = append(sum.Nodes, shown)
	}
}
