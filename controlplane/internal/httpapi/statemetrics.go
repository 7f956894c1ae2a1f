package httpapi

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// MemberStats are measurements of a member's log and disk, taken when its metrics are read.
type MemberStats struct {
	CommitIndex, LastIndex uint64
	SinceContact           time.Duration // with a leader; 0 on the leader, the longest duration if there never was one
	WriteWait              time.Duration // how long the present write to the log has taken so far
	LogBytes               int64
	DiskFree, DiskSize     uint64 // bytes; 0 if the platform does not report them
}

// stateCollector exports the state of the member, the ring, the nodes and the proxies as metrics.
type stateCollector struct {
	control Control
	gauges  []gauge
	fanout  *fanout // of the ring; nil for memberGauges
	slots   *fanout
}

// stateSample is what stateCollector reads at one time, so that its metrics are consistent.
type stateSample struct {
	MemberStats
	control   Control
	state     *fsm.State
	size      fsm.Size
	voters    int
	alive     int // of the voters
	slots     map[ring.NodeIndex]int
	standings map[api.SlotHealth]int // of slots
	degraded  [api.ReplicasMax]int   // slots by their number of copies
	nodes     map[api.NodeStatus]int
	draining  int
	held      int
	proxies   []api.Proxy
	watchers  int64 // of the ring
	followers int64 // of slots
	leads     bool
	inTouch   bool
	following bool
}

func (c stateCollector) read(now time.Time) stateSample {
	r := stateSample{
		MemberStats: c.control.Health.Stats(now), control: c.control, state: c.control.Replica.State(),
		nodes: map[api.NodeStatus]int{}, proxies: c.control.Beats.Proxies(now),
		leads: c.control.Replica.IsLeader(), inTouch: c.control.Replica.HasLeaderContact(), following: c.control.Replica.CaughtUp(),
	}
	for _, member := range c.control.Members.Members() {
		if member.Voter {
			r.voters++
			r.alive += int(asNumber(member.Alive))
		}
	}
	if c.fanout == nil {
		return r
	}
	r.watchers, r.followers = c.fanout.waiting.Load(), c.slots.waiting.Load()
	r.size, r.slots, r.standings, r.degraded = r.state.Size(), r.state.Slots.Held(), countSlotStates(r.state), countDegraded(r.state)
	for _, node := range r.state.Nodes.List() {
		r.nodes[node.Status]++
		r.draining += int(asNumber(node.Draining))
		r.held += int(asNumber(node.Held))
	}
	return r
}

// countSlotStates counts the slots by condition, without regard to their number of copies.
func countSlotStates(state *fsm.State) map[api.SlotHealth]int { return countSlots(state, 0) }

// countSlots counts the slots by condition. A slot with fewer copies than needed is degraded.
func countSlots(state *fsm.State, needed int) map[api.SlotHealth]int {
	counts := make(map[api.SlotHealth]int)
	for _, health := range api.SlotHealths {
		counts[health] = 0
	}
	for slot := range state.Slots.Count() {
		counts[state.Ring().SlotHealth(ring.Slot(slot), needed)]++
	}
	return counts
}

// countDegraded counts the degraded slots by their number of copies.
func countDegraded(state *fsm.State) (left [api.ReplicasMax]int) {
	needed := state.Ring().CopiesNeeded()
	for slot := range state.Slots.Count() {
		if copies := state.Ring().CopiesUp(ring.Slot(slot)); copies > 0 && copies < needed {
			left[copies]++
		}
	}
	return left
}

func (r stateSample) unassigned() int {
	free := r.state.Slots.Count()
	for _, held := range r.slots {
		free -= held
	}
	return free
}

func (r stateSample) mostSlots() (most int) {
	for _, held := range r.slots {
		most = max(most, held)
	}
	return most
}

// skew returns how many times its share by weight the busiest node holds. Nodes that should have no slots don't count.
func skew(nodes []*ringstate.Node, held map[ring.NodeIndex]int) (most float64) {
	slots, weights := 0, 0
	counts := func(node *ringstate.Node) bool { return !node.Draining && node.Status != api.NodeDown }
	for _, node := range nodes {
		if counts(node) {
			slots += held[node.Index]
			weights += max(node.Registration.Weight, 1)
		}
	}
	for _, node := range nodes {
		if counts(node) && slots > 0 {
			share := float64(slots) * float64(max(node.Registration.Weight, 1)) / float64(weights)
			most = max(most, float64(held[node.Index])/share)
		}
	}
	return most
}

// count returns the number of proxies that match.
func (r stateSample) count(matches func(api.Proxy) bool) (count int) {
	for _, proxy := range r.proxies {
		count += int(asNumber(matches(proxy)))
	}
	return count
}

func (r stateSample) mostLag() (most uint64) {
	for _, proxy := range r.proxies {
		if proxy.Status == api.ProxyUp {
			most = max(most, proxy.Lag)
		}
	}
	return most
}

// gauge is one metric. It has either one value, or one per value of its label.
type gauge struct {
	desc   *prometheus.Desc
	value  func(stateSample) float64
	values map[string]func(stateSample) float64
}

func single[N int | int64 | uint64 | float64](name, help string, value func(stateSample) N) gauge {
	return gauge{
		desc:  prometheus.NewDesc(name, help, nil, nil),
		value: func(r stateSample) float64 { return float64(value(r)) },
	}
}

// memberGauges belong to no service. They are ordered by subject: log, disk, proxies.
var memberGauges = []gauge{
	single("stead_control_leader", "1 on the leader.", func(r stateSample) float64 { return asNumber(r.leads) }),
	single("stead_control_in_touch", "1 while this member has contact with a leader.", func(r stateSample) float64 { return asNumber(r.inTouch) }),
	single("stead_control_following", "1 while this member keeps up with the leader's log.", func(r stateSample) float64 { return asNumber(r.following) }),
	single("stead_control_last_contact_seconds", "Time since this member's last contact with a leader; 0 on the leader.", func(r stateSample) float64 { return r.SinceContact.Seconds() }),
	single("stead_control_term", "Raft term.", func(r stateSample) uint64 { return r.control.Replica.Term() }),
	single("stead_control_applied_index", "Index of the last log entry that this member has applied.", func(r stateSample) uint64 { return r.state.Index }),
	single("stead_control_commit_index", "Index of the last log entry that this member knows to be committed.", func(r stateSample) uint64 { return r.CommitIndex }),
	single("stead_control_last_index", "Index of the last entry in this member's log.", func(r stateSample) uint64 { return r.LastIndex }),
	single("stead_control_write_wait_seconds", "How long the present write to this member's log has taken so far; 0 if there is none.", func(r stateSample) float64 { return r.WriteWait.Seconds() }),
	single("stead_control_voters", "Members with a vote.", func(r stateSample) int { return r.voters }),
	single("stead_control_voters_alive", "Members with a vote that this member had contact with in the last seconds, including itself.", func(r stateSample) int { return r.alive }),
	single("stead_control_level", "The cluster's level.", func(r stateSample) int { return r.state.Level }),
	single("stead_control_log_bytes", "Size of the Raft log's file.", func(r stateSample) int64 { return r.LogBytes }),
	single("stead_control_disk_free_bytes", "Free bytes on the disk with the data directory.", func(r stateSample) uint64 { return r.DiskFree }),
	single("stead_control_disk_size_bytes", "Size of the disk with the data directory.", func(r stateSample) uint64 { return r.DiskSize }),
	{
		desc: prometheus.NewDesc("stead_proxies", "Proxies by status; only the leader knows.", []string{"status"}, nil),
		values: map[string]func(stateSample) float64{
			api.ProxyUp: proxiesThatAre(api.ProxyUp), api.ProxyDraining: proxiesThatAre(api.ProxyDraining), api.ProxyDown: proxiesThatAre(api.ProxyDown),
		},
	},
}

// serviceGauges are ordered by subject: history, ring, nodes, proxies.
var serviceGauges = []gauge{
	single("stead_control_changes_kept", "Changes in the ring's history.", func(r stateSample) int { return r.size.Changes }),
	single("stead_control_versions_kept", "Ring versions in the history.", func(r stateSample) int { return r.size.Versions }),
	single("stead_control_history_bytes", "Memory used by old ring versions.", func(r stateSample) int { return r.size.HistoryBytes }),
	single("stead_control_idempotency_results", "Results stored under idempotency keys.", func(r stateSample) int { return r.size.Results }),
	single("stead_control_watchers", "Requests that wait at this member for a newer ring.", func(r stateSample) int64 { return r.watchers }),
	single("stead_control_slot_watchers", "Requests that wait at this member for slots to change.", func(r stateSample) int64 { return r.followers }),
	single("stead_ring_generation", "Generation of the ring.", func(r stateSample) uint64 { return r.state.Generation }),
	single("stead_ring_version", "Number of the ring version.", func(r stateSample) uint64 { return r.state.Number }),
	single("stead_ring_slots", "Slots of the ring.", func(r stateSample) int { return r.state.Slots.Count() }),
	single("stead_ring_slots_unassigned", "Slots that no node holds.", stateSample.unassigned),
	single("stead_ring_slots_recovering", "Slots that wait for reports of nodes after a restore.", func(r stateSample) int { return r.state.Slots.Recovering() }),
	single("stead_ring_slots_most", "Slots of the node that holds the most.", stateSample.mostSlots),
	single("stead_ring_skew_ratio", "Slots of a node, relative to its share by weight, for the node with the highest ratio. Without nodes that are down or draining.", func(r stateSample) float64 { return skew(r.state.Nodes.List(), r.slots) }),
	single("stead_ring_changes_pending", "Changes that wait to be planned.", func(r stateSample) int { return len(r.state.History().Pending()) }),
	single("stead_ring_changes_held", "Changes that the eviction governor defers until an operator decides.", func(r stateSample) int { return len(r.state.History().HeldChanges()) }),
	single("stead_keys_suspended", "Keys that are suspended because a service has failed during their requests.", func(r stateSample) int {
		return len(r.state.Tenants().Restrictions(time.Now()).AfterFailures().Of(api.KeySuspended))
	}),
	single("stead_nodes_draining", "Registered nodes that are draining.", func(r stateSample) int { return r.draining }),
	single("stead_nodes_held", "Registered nodes that are down and keep their slots because of the eviction governor.", func(r stateSample) int { return r.held }),
	single("stead_proxies_lag_versions", "Ring versions that the most outdated proxy lacks; only the leader knows.", stateSample.mostLag),
	single("stead_proxies_refusing", "Proxies that refuse a newer ring; only the leader knows.", func(r stateSample) int {
		return r.count(func(proxy api.Proxy) bool { return proxy.Nack != "" })
	}),
	{
		desc: prometheus.NewDesc("stead_slots", "Slots by condition: settled, moving, stranded, recovering or unassigned.", []string{"state"}, nil),
		values: map[string]func(stateSample) float64{
			string(api.SlotSettled): slotsThatAre(api.SlotSettled), string(api.SlotMoving): slotsThatAre(api.SlotMoving),
			string(api.SlotStranded): slotsThatAre(api.SlotStranded), string(api.SlotRecovering): slotsThatAre(api.SlotRecovering),
			string(api.SlotUnassigned): slotsThatAre(api.SlotUnassigned),
		},
	},
	{
		desc: prometheus.NewDesc("stead_slots_degraded", "Slots that are served with fewer copies in sync than the cluster's replicas, by the number of copies left.", []string{"copies"}, nil),
		values: map[string]func(stateSample) float64{
			"1": func(r stateSample) float64 { return float64(r.degraded[1]) },
			"2": func(r stateSample) float64 { return float64(r.degraded[2]) },
		},
	},
	{
		desc: prometheus.NewDesc("stead_nodes", "Registered nodes by status.", []string{"status"}, nil),
		values: map[string]func(stateSample) float64{
			string(api.NodeUp): nodesThatAre(api.NodeUp), string(api.NodeSuspect): nodesThatAre(api.NodeSuspect), string(api.NodeDown): nodesThatAre(api.NodeDown),
		},
	},
}

func slotsThatAre(standing api.SlotHealth) func(stateSample) float64 {
	return func(r stateSample) float64 { return float64(r.standings[standing]) }
}

func nodesThatAre(status api.NodeStatus) func(stateSample) float64 {
	return func(r stateSample) float64 { return float64(r.nodes[status]) }
}

func proxiesThatAre(status string) func(stateSample) float64 {
	return func(r stateSample) float64 {
		return float64(r.count(func(proxy api.Proxy) bool { return proxy.Status == status }))
	}
}

// Describe implements prometheus.Collector.
func (c stateCollector) Describe(out chan<- *prometheus.Desc) {
	for _, gauge := range c.gauges {
		out <- gauge.desc
	}
}

// Collect implements prometheus.Collector.
func (c stateCollector) Collect(out chan<- prometheus.Metric) {
	sample := c.read(time.Now())
	for _, gauge := range c.gauges {
		if gauge.value != nil {
			out <- prometheus.MustNewConstMetric(gauge.desc, prometheus.GaugeValue, gauge.value(sample))
		}
		for label, value := range gauge.values {
			out <- prometheus.MustNewConstMetric(gauge.desc, prometheus.GaugeValue, value(sample), label)
		}
	}
}
