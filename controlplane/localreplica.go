package controlplane

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/controlplane/internal/peers"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/durable"
)

// leaderContactMax is how long ago, at least, this member may have last heard from a leader before it counts as cut off.
const leaderContactMax = 2 * time.Second

// localReplica has one service's replicated state, and knows who leads. It implements httpapi.Replica.
type localReplica struct {
	*localRaft
	*stateCell
	leading atomic.Pointer[leaderState] // nil while this member is not the leader
}

// IsLeader reports whether this member is the leader and ready to act as one for the service. Between the election and that moment it may
// not have applied everything that earlier leaders had acknowledged.
func (r *localReplica) IsLeader() bool {
	replica := r.raft.Load()
	return replica != nil && replica.IsLeader() && r.leading.Load() != nil
}

// localRaft is this member's part in Raft, which all services share.
type localRaft struct {
	id         api.MemberID
	dataDir    string
	contactMax time.Duration // after this time without a leader, the member counts as cut off
	machine    *stateMachine
	directory  *peers.Directory

	raft        atomic.Pointer[consensus.Replica] // nil until the cluster is founded or has added this member
	joined      atomic.Bool                       // the identity file records that this member has a Raft log
	identified  atomic.Bool                       // KnowsCluster has been true since the start
	leaderNames atomic.Pointer[api.ClusterID]     // the cluster that the leader has named; nil before
	lastLed     atomic.Int64                      // when this member was last the leader, in Unix nanoseconds
}

// Cluster has the states of all services, as far as this member has applied them.
func (r *localRaft) Cluster() *fsm.Cluster { return r.machine.cluster.Load() }

// ID is this member's id.
func (r *localRaft) ID() api.MemberID { return r.id }

// Leader is the member that this one believes to be the leader, "" if it knows of none.
func (r *localRaft) Leader() api.MemberID {
	if replica := r.raft.Load(); replica != nil {
		return replica.Leader()
	}
	return ""
}

// LeaderURL is the base URL of the leader's control API. It is not known if this member leads itself.
func (r *localRaft) LeaderURL() (string, bool) {
	leader := r.Leader()
	if leader == "" || leader == r.ID() {
		return "", false
	}
	info, known := r.directory.Info(leader)
	return info.API, known
}

// Term is the current Raft term.
func (r *localRaft) Term() uint64 {
	if replica := r.raft.Load(); replica != nil {
		return replica.Term()
	}
	return 0
}

// HasLeaderContact reports whether this member was the leader or heard from one within the last two seconds, or within the time
// of an election if that is longer.
func (r *localRaft) HasLeaderContact() bool {
	replica := r.raft.Load()
	if replica == nil {
		return false
	}
	now := time.Now()
	return replica.SinceContact(now) < r.contactMax || now.Sub(time.Unix(0, r.lastLed.Load())) < r.contactMax
}

// CaughtUp reports whether this member has applied what the leader had applied one gossip round ago. A member that hears
// from the leader but cannot write to its disk is in touch, yet not caught up.
func (r *localRaft) CaughtUp() bool {
	return r.Cluster().First().Index >= r.directory.AppliedBefore(r.Leader())
}

// KnowsCluster reports whether this member may say to which cluster it belongs. After a start, it applies its log again. The
// log can begin with the founding of one cluster, and continue with a snapshot of another. So the member names its cluster
// only once it has led, or has the same one as its leader.
func (r *localRaft) KnowsCluster() bool {
	if r.identified.Load() {
		return true
	}
	own, named := r.Cluster().First().Cluster, r.leaderNames.Load()
	if own == "" || named == nil || own != *named {
		return false
	}
	r.identified.Store(true)
	return true
}

// SetLeaderCluster records the cluster that the leader has named.
func (r *localRaft) SetLeaderCluster(cluster api.ClusterID) { r.leaderNames.Store(&cluster) }

// Linearize waits until State holds everything that was committed before the call.
func (r *localRaft) Linearize(ctx context.Context) error {
	replica := r.raft.Load()
	if replica == nil {
		return noLeader()
	}
	return asProblem(replica.Linearize(ctx))
}

// checkCommit commits a log entry that changes nothing.
func (r *localRaft) checkCommit(ctx context.Context) error {
	replica := r.raft.Load()
	if replica == nil {
		return noLeader()
	}
	return asProblem(replica.CheckCommit(ctx))
}

// Stats measures this member's log and disk.
func (r *localRaft) Stats(now time.Time) httpapi.MemberStats {
	stats := httpapi.MemberStats{LogBytes: consensus.DatabaseSize(r.dataDir)}
	stats.DiskFree, stats.DiskSize, _ = durable.DiskSpace(r.dataDir) // zero if this platform does not report it
	if replica := r.raft.Load(); replica != nil {
		stats.CommitIndex, stats.LastIndex = replica.CommitIndex(), replica.LastIndex()
		stats.SinceContact = replica.SinceContact(now)
		stats.WriteWait = replica.Disk().WriteWait(now)
	}
	return stats
}
