package controlplane

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/dns"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/httpapi"
	"github.com/stead-io/stead/controlplane/liveness"
)

// The methods in this file are released, and stay for the programs that call them. Add none: new methods of httpapi.Control belong
// to the parts in control.go.

// Ready returns why clients should use other members than this one now, or nil. The path /readyz responds with the same.
func (m *Member) Ready() *api.Problem { return httpapi.Ready(m.control) }

// State is the replicated state as far as this member has applied it.
func (m *Member) State() *fsm.State { return m.control.State() }

// Changed is closed when State returns a newer state than at the time of the call.
func (m *Member) Changed() <-chan struct{} { return m.control.Changed() }

// ID is this member's id.
func (m *Member) ID() api.MemberID { return m.control.ID() }

// Leader is the member that this one believes to be the leader, "" if it knows of none.
func (m *Member) Leader() api.MemberID { return m.control.Leader() }

// LeaderURL is the base URL of the leader's control API. It is not known if this member leads itself.
func (m *Member) LeaderURL() (string, bool) { return m.control.LeaderURL() }

// IsLeader reports whether this member is the leader and ready to act as one. Between the election and that moment it may
// not have applied everything that earlier leaders had acknowledged.
func (m *Member) IsLeader() bool { return m.control.IsLeader() }

// Term is the current Raft term.
func (m *Member) Term() uint64 { return m.control.Term() }

// HasLeaderContact reports whether this member was the leader or heard from one within the last two seconds, or within the time
// of an election if that is longer.
func (m *Member) HasLeaderContact() bool { return m.control.HasLeaderContact() }

// CaughtUp reports whether this member has applied what the leader had applied one gossip round ago. A member that hears
// from the leader but cannot write to its disk is in touch, yet not caught up.
func (m *Member) CaughtUp() bool { return m.control.CaughtUp() }

// KnowsCluster reports whether this member may say to which cluster it belongs. After a start, it applies its log again. The
// log can begin with the founding of one cluster, and continue with a snapshot of another. So the member names its cluster
// only once it has led, or has the same one as its leader.
func (m *Member) KnowsCluster() bool { return m.control.KnowsCluster() }

// SetLeaderCluster records the cluster that the leader has named.
func (m *Member) SetLeaderCluster(cluster api.ClusterID) { m.control.SetLeaderCluster(cluster) }

// Linearize waits until State holds everything that was committed before the call.
func (m *Member) Linearize(ctx context.Context) error { return m.control.Linearize(ctx) }

// Propose replicates a command and returns its result, or the problem for which the state machine refused it.
func (m *Member) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	return m.control.Propose(ctx, origin, command)
}

// ProposeExclusive makes a command from the current state and replicates it. No other command is proposed between the two:
// otherwise a plan could fail again and again because nodes register in the meantime. If plan returns nil, nothing is
// proposed.
func (m *Member) ProposeExclusive(ctx context.Context, origin fsm.Origin, plan func(*fsm.State) (fsm.Command, error)) (fsm.Result, error) {
	return m.control.ProposeExclusive(ctx, origin, plan)
}

// PlannableChanges lists the pending changes that a plan made from state now would include: joins without their usual delay,
// and the expiries that the eviction governor allows.
func (m *Member) PlannableChanges(state *fsm.State, now time.Time) []api.ChangeID {
	return m.control.PlannableChanges(state, now)
}

// Restore replaces the state of the whole cluster with a snapshot's, in a new generation. This takes one entry in the log:
// earlier entries no longer have an effect, later ones build on the restored state.
func (m *Member) Restore(ctx context.Context, actor string, from *fsm.State, force bool) (api.ChangeResponse, error) {
	return m.control.Restore(ctx, actor, from, force)
}

// Beat records a node's beat.
func (m *Member) Beat(id api.NodeID, beat api.Beat, now time.Time) *api.Problem {
	return m.control.Beat(id, beat, now)
}

// ProxyBeat records a proxy's beat.
func (m *Member) ProxyBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem {
	return m.control.ProxyBeat(id, beat, now)
}

// CheckNode refuses a registration whose address is outside the allow-list, whose kind is not the cluster's, or whose store is a copy
// of a running node's.
func (m *Member) CheckNode(registration api.Registration) *api.Problem {
	return m.control.CheckNode(registration)
}

// LastHeard is how long ago the leader last heard from a node, and the load that the node then reported.
func (m *Member) LastHeard(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, known bool) {
	return m.control.LastHeard(id, now)
}

// Unhealthy is why a node cannot serve, as its recent beats say; "" if they don't. Only the leader knows.
func (m *Member) Unhealthy(node *fsm.Node, now time.Time) string {
	return m.control.Unhealthy(node, now)
}

// Stopping reports whether a node has said that it will stop soon. Only the leader knows.
func (m *Member) Stopping(id api.NodeID) bool { return m.control.Stopping(id) }

// MovesOf is what a node recently reported about the slots it moves, nil if it reported nothing.
func (m *Member) MovesOf(id api.NodeID, now time.Time) *api.Moves {
	return m.control.MovesOf(id, now)
}

// MoveRate sums up what all nodes reported about moving slots: what is left, and the bytes copied after since.
func (m *Member) MoveRate(since, now time.Time) liveness.Pace {
	return m.control.MoveRate(since, now)
}

// TimeLeft estimates how long a running change takes to move its last slots, from its recent pace. known is false if it has not
// moved any slots lately.
func (m *Member) TimeLeft(id api.ChangeID, slots int, now time.Time) (estimate time.Duration, known bool) {
	return m.control.TimeLeft(id, slots, now)
}

// KeyAlarms sums up what the nodes recently reported about the alarms of their keys.
func (m *Member) KeyAlarms(now time.Time) (api.AlarmSummary, *api.Problem) {
	return m.control.KeyAlarms(now)
}

// Proxies lists the proxies that the leader knows of.
func (m *Member) Proxies(now time.Time) []api.Proxy { return m.control.Proxies(now) }

// Traffic sums up what the proxies have reported about a window of time. The result must not be changed.
func (m *Member) Traffic(window time.Duration, now time.Time) (*api.Traffic, *api.Problem) {
	return m.control.Traffic(window, now)
}

// Roster is the newest list of proxies that this member knows, nil before the first. Callers must not change it.
func (m *Member) Roster() *api.Roster { return m.control.Roster() }

// RosterChanged is closed when Roster returns a newer list than at the time of the call, or this member stops leading.
func (m *Member) RosterChanged() <-chan struct{} { return m.control.RosterChanged() }

// UpdateRoster takes the leader's roster over, unless a newer one is known.
func (m *Member) UpdateRoster(roster api.Roster) { m.control.UpdateRoster(roster) }

// ClaimAddresses returns this member's promises about floating addresses to a proxy. If they are as the proxy knows them, it waits.
func (m *Member) ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, *api.Problem) {
	return m.control.ClaimAddresses(ctx, id, claims)
}

// Members lists the members in Raft's configuration, as this member sees them.
func (m *Member) Members() []api.Member { return m.control.Members() }

// MemberList lists the members, the members that an operator requested, and the processes that wait to be added.
func (m *Member) MemberList() api.MemberList { return m.control.MemberList() }

// AddMember requests that a member be added, in the place of another if the request names one. The leader's
// memberReconciler does the rest. Repeating the request changes nothing.
func (m *Member) AddMember(ctx context.Context, origin fsm.Origin, request api.MemberAdd) (api.Member, error) {
	return m.control.AddMember(ctx, origin, request)
}

// RemoveMember removes a member, given by name or id. If the member was only requested, it withdraws the request.
func (m *Member) RemoveMember(ctx context.Context, origin fsm.Origin, nameOrID string) error {
	return m.control.RemoveMember(ctx, origin, nameOrID)
}

// Transfer hands leadership to a member, given by name or id. If to is empty, Raft chooses one.
func (m *Member) Transfer(to string) error { return m.control.Transfer(to) }

// MergePeers records what another member knows about the members, and returns what this one knows.
func (m *Member) MergePeers(message api.Peers, now time.Time) (api.Peers, error) {
	return m.control.MergePeers(message, now)
}

// Nameservers lists the members that answer DNS queries, ordered by name.
func (m *Member) Nameservers() []dns.Nameserver { return m.control.Nameservers() }

// Stats measures this member's log and disk.
func (m *Member) Stats(now time.Time) httpapi.MemberStats { return m.control.Stats(now) }

// Snapshots reports whether this member saves snapshots on a schedule, when it last did, and what failed.
func (m *Member) Snapshots() api.SnapshotSchedule { return m.control.Snapshots() }

// Alarms lists the warnings of this member: conditions that need an operator. For the alarms of keys, see KeyAlarms.
func (m *Member) Alarms(now time.Time) []string { return m.control.Alarms(now) }
