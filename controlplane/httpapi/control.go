package httpapi

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/liveness"
)

// Control is what the API needs from a member.
type Control interface {
	// State is the current state. Changed returns a channel that is closed when there is a newer one.
	State() *fsm.State
	Changed() <-chan struct{}

	// Propose replicates a command. It fails with no_leader if this member is not the leader.
	Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error)
	// ProposeExclusive replicates the command that plan makes from the current state. No other command is proposed in between. If
	// plan returns nil, nothing is proposed.
	ProposeExclusive(ctx context.Context, origin fsm.Origin, plan func(*fsm.State) (fsm.Command, error)) (fsm.Result, error)
	// PlannableChanges lists the pending changes that a plan made from state now would include.
	PlannableChanges(state *fsm.State, now time.Time) []api.ChangeID
	// Linearize waits until State holds everything that was committed before the call. Only the leader can do this.
	Linearize(ctx context.Context) error

	// ID is this member. Leader is the member believed to be the leader, "" if none is known. LeaderURL is the base URL of its
	// control API, if that is another member.
	ID() api.MemberID
	Leader() api.MemberID
	LeaderURL() (base string, known bool)
	IsLeader() bool
	// HasLeaderContact reports whether this member recently heard from a leader. If not, it may be cut off.
	HasLeaderContact() bool
	// KnowsCluster reports whether State is of this member's present cluster. After a start, it can be of an earlier one.
	KnowsCluster() bool
	// SetLeaderCluster records the cluster that the leader has named.
	SetLeaderCluster(cluster api.ClusterID)
	// CaughtUp reports whether this member has applied what the leader had applied one gossip round ago.
	CaughtUp() bool

	// Beat and ProxyBeat record that a node or proxy is alive. LastHeard and Proxies return what is known from beats. Only the
	// leader has this information.
	Beat(id api.NodeID, beat api.Beat, now time.Time) *api.Problem
	ProxyBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem
	LastHeard(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, known bool)
	Proxies(now time.Time) []api.Proxy
	// Unhealthy is why a node cannot serve, as its recent beats say; "" if they don't. Only the leader knows.
	Unhealthy(node *fsm.Node, now time.Time) string
	// Traffic sums up what the proxies have reported about a window of time, one of api.TrafficWindows. Only the leader knows. The
	// result must not be changed.
	Traffic(window time.Duration, now time.Time) (*api.Traffic, *api.Problem)
	// Stopping reports whether a node has said that it will stop soon. Only the leader knows.
	Stopping(id api.NodeID) bool
	// MovesOf is what one node reports about the slots it moves. MoveRate sums up all nodes, and the bytes copied after since.
	MovesOf(id api.NodeID, now time.Time) *api.Moves
	MoveRate(since, now time.Time) liveness.Pace
	// FilesOf is what a node reports about files that are not replicated. Only the leader knows.
	FilesOf(id api.NodeID) *api.FileReport
	// StoreOf is what a node reports about its data directory and its disks. Only the leader knows, except for damage.
	StoreOf(node *fsm.Node) *api.StoreReport
	// KeyAlarms sums up what the nodes report about the alarms of their keys. Only the leader knows. Alarms is about something else.
	KeyAlarms(now time.Time) (api.AlarmSummary, *api.Problem)
	// TimeLeft estimates how long a running change takes to move its last slots. known is false if it has not moved any lately.
	TimeLeft(id api.ChangeID, slots int, now time.Time) (estimate time.Duration, known bool)

	// Roster is the newest list of proxies known here, nil before the first. RosterChanged returns a channel that is closed
	// when there is a newer one. UpdateRoster takes over the leader's.
	Roster() *api.Roster
	RosterChanged() <-chan struct{}
	UpdateRoster(roster api.Roster)

	// ClaimAddresses returns this member's promises about floating addresses to a proxy. It may wait for some time.
	ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, *api.Problem)

	// CheckNode refuses registrations with an address outside the allow-list, or with a copy of a running node's store.
	CheckNode(registration api.Registration) *api.Problem

	// Stats measures the member's log and disk, for its metrics.
	Stats(now time.Time) MemberStats

	// Restore replaces the state of the whole cluster. Only the leader can do this.
	Restore(ctx context.Context, actor string, from *fsm.State, force bool) (api.ChangeResponse, error)
	// Snapshots reports on the snapshots that this member saves on a schedule.
	Snapshots() api.SnapshotSchedule

	Members() []api.Member
	// Alarms lists conditions of this member that an operator must look at.
	Alarms(now time.Time) []string
	// MemberList also lists members that were requested, and processes that wait to be added.
	MemberList() api.MemberList
	// AddMember and RemoveMember change the members. Only the leader can do this.
	AddMember(ctx context.Context, origin fsm.Origin, ask api.MemberAdd) (api.Member, error)
	RemoveMember(ctx context.Context, origin fsm.Origin, nameOrID string) error
	Term() uint64
	Transfer(to string) error
	// MergePeers records what another member knows about the members, and returns what this one knows.
	MergePeers(message api.Peers, now time.Time) (api.Peers, error)
}
