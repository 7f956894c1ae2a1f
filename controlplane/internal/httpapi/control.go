package httpapi

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
)

// Control has the parts of the member that the API serves.
type Control struct {
	Replica   Replica
	Proposer  Proposer
	Beats     Beats
	Links     Links
	Roster    RosterHolder
	Members   Membership
	Addresses AddressVoter
	Health    Health
}

// Replica is a member's replicated state, and what the member knows about who leads.
type Replica interface {
	// State is the current state. Changed returns a channel that is closed when there is a newer one.
	State() *fsm.State
	Changed() <-chan struct{}
	// Linearize waits until State holds everything that was committed before the call. Only the leader can do this.
	Linearize(ctx context.Context) error

	// ID is this member. Leader is the member believed to be the leader, "" if none is known. LeaderURL is the base URL of its
	// control API, if that is another member.
	ID() api.MemberID
	Leader() api.MemberID
	LeaderURL() (base string, known bool)
	IsLeader() bool
	Term() uint64
	// HasLeaderContact reports whether this member recently heard from a leader. If not, it may be cut off.
	HasLeaderContact() bool
	// KnowsCluster reports whether State is of this member's present cluster. After a start, it can be of an earlier one.
	KnowsCluster() bool
	// SetLeaderCluster records the cluster that the leader has named.
	SetLeaderCluster(cluster api.ClusterID)
	// CaughtUp reports whether this member has applied what the leader had applied one gossip round ago.
	CaughtUp() bool
}

// Proposer changes the replicated state. On other members than the leader, a change fails with no_leader.
type Proposer interface {
	// Propose replicates a command.
	Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error)
	// ProposeExclusive replicates the command that plan makes from the current state. No other command is proposed in between. If
	// plan returns nil, nothing is proposed.
	ProposeExclusive(ctx context.Context, origin fsm.Origin, plan func(*fsm.State) (fsm.Command, error)) (fsm.Result, error)
	// PlannableChanges lists the pending changes that a plan made from state now would include.
	PlannableChanges(state *fsm.State, now time.Time) []api.ChangeID
	// Restore replaces the control plane's state with that of a snapshot.
	Restore(ctx context.Context, actor string, from *fsm.State, force bool) (api.ChangeResponse, error)
}

// Beats has what nodes and proxies say in their beats. Only the leader has this information.
type Beats interface {
	// Beat and ProxyBeat record that a node or proxy is alive. LastHeard and Proxies return what is known from beats.
	Beat(id api.NodeID, beat api.Beat, now time.Time) *api.Problem
	ProxyBeat(id api.ProxyID, beat api.ProxyBeat, now time.Time) *api.Problem
	LastHeard(id api.NodeID, now time.Time) (ago time.Duration, load *api.Load, known bool)
	Proxies(now time.Time) []api.Proxy
	// DismissProxy takes a proxy that is down off that list.
	DismissProxy(id api.ProxyID, now time.Time) *api.Problem
	// NodeChallenge and ProxyChallenge return the number that a process has to repeat before it is back, or 0.
	NodeChallenge(id api.NodeID) uint64
	ProxyChallenge(id api.ProxyID) uint64
	// ExpectsProxies reports whether that list lacks proxies from which a new leader has yet to hear.
	ExpectsProxies(now time.Time) bool
	// ExpectsReports reports whether nodes and proxies may know of faults that this member does not.
	ExpectsReports(now time.Time) bool
	// CheckNode refuses registrations with an address outside the allow-list, of a build that is too old, or with a copy of a running node's store.
	CheckNode(registration api.Registration) *api.Problem
	// Unhealthy is why a node cannot serve, as its recent beats say; "" if they don't.
	Unhealthy(node *ringstate.Node, now time.Time) string
	// FailedCheck is the request and the result of a static node's last health check, if that has failed; otherwise "".
	FailedCheck(node *ringstate.Node) string
	// Traffic sums up what the proxies have reported about a window of time, one of api.TrafficWindows. The result must not be changed.
	Traffic(window time.Duration, now time.Time) (*api.Traffic, *api.Problem)
	// Stopping reports whether a node has said that it will stop soon.
	Stopping(id api.NodeID) bool
	// RenewDrain keeps a node drained for another api.RestartDrainLease, if it drains for a restart.
	RenewDrain(id api.NodeID)
	// MovesOf is what one node reports about the slots it moves. MoveRate sums up all nodes, and the bytes copied after since.
	MovesOf(id api.NodeID, now time.Time) *api.Moves
	MoveRate(since, now time.Time) liveness.Pace
	// TimeLeft estimates how long a running change takes to move its last slots. known is false if it has not moved any lately.
	TimeLeft(id api.ChangeID, slots int, now time.Time) (estimate time.Duration, known bool)
	// ShortDisks lists the disks that may stop a key of a node before its own disk does, or is nil.
	ShortDisks(id api.NodeID, now time.Time) *api.ShortDisks
	// FilesOf is what a node reports about files that are not replicated.
	FilesOf(id api.NodeID) *api.FileReport
	// StoreOf is what a node reports about its data directory and its disks. Every member knows of damage.
	StoreOf(node *ringstate.Node) *api.StoreReport
	// Loads sums up what the nodes report about their slots. The result must not be changed.
	Loads(now time.Time) (*balance.Loads, *api.Problem)
	// NextLevel says when the cluster gets a higher level, or is nil.
	NextLevel() *api.NextLevel
	// KeyAlarms sums up what the nodes report about the alarms of their keys.
	KeyAlarms(now time.Time) (api.AlarmSummary, *api.Problem)
}

// Links has what nodes and proxies report about their connections with nodes. Only the leader has this information.
type Links interface {
	// LinksTo says who cannot connect to a node, and whether it has just registered and is still being checked.
	LinksTo(node *ringstate.Node) (brokenFrom api.Callers, isChecking bool)
	// FlappingFrom says whose link to a node keeps failing.
	FlappingFrom(node *ringstate.Node) api.Callers
	// OrdersFor returns the nodes that a proxy is to check, which must not be changed, and why it is cut off if it is.
	OrdersFor(id api.ProxyID) (check []api.NodeID, cutOff string, keepsFloating bool)
	// DelaysDrops reports whether proposals have to wait, because they drop followers that send beats and their primary may be cut off.
	DelaysDrops(asked api.SlotProposals) bool
}

// RosterHolder has the newest list of proxies that a member knows.
type RosterHolder interface {
	// Roster is nil before the first. RosterChanged returns a channel that is closed when there is a newer one. UpdateRoster
	// takes over the leader's.
	Roster() *api.Roster
	RosterChanged() <-chan struct{}
	UpdateRoster(roster api.Roster)
}

// Membership lists and changes the members.
type Membership interface {
	Members() []api.Member
	// MemberList also lists members that were requested, and processes that wait to be added.
	MemberList() api.MemberList
	// AddMember and RemoveMember change the members, and Transfer changes the leader. Only the leader can do this.
	AddMember(ctx context.Context, origin fsm.Origin, ask api.MemberAdd) (api.Member, error)
	RemoveMember(ctx context.Context, origin fsm.Origin, nameOrID string) error
	Transfer(to string) error
	// MergePeers records what another member knows about the members, and returns what this one knows.
	MergePeers(message api.Peers, now time.Time) (api.Peers, error)
}

// AddressVoter promises floating addresses to proxies.
type AddressVoter interface {
	// ClaimAddresses returns this member's promises about floating addresses to a proxy. It may wait for some time.
	ClaimAddresses(ctx context.Context, id api.ProxyID, claims api.AddressClaims) (api.AddressPromises, *api.Problem)
}

// Health is what a member reports about itself.
type Health interface {
	// Stats measures the member's log and disk, for its metrics.
	Stats(now time.Time) MemberStats
	// Snapshots reports on the snapshots of the control plane that this member saves on a schedule.
	Snapshots() api.SnapshotSchedule
	// Alarms lists this member's warnings: conditions that need an operator.
	Alarms(now time.Time) []string
}
