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

// localReplica has this member's replicated state, and knows who leads. It implements httpapi.Replica.
type localReplica struct {
	id         api.MemberID
	dataDir    string
	contactMax time.Duration // after this time without a leader, the member counts as cut off
	machine    *stateMachine
	directory  *peers.Directory

	raft        atomic.Pointer[consensus.Replica] // nil until the cluster is founded or has added this member
	joined      atomic.Bool                       // the identity file records that this member has a Raft log
	identified  atomic.Bool                       // KnowsCluster has been true since the start
	leaderNames atomic.Pointer[api.ClusterID]     // the cluster that the leader has named; nil before
	leading     atomic.Pointer[leaderState]       // nil while this member is not the leader
	lastLed     atomic.Int64                      // when this member was last the leader, in Unix nanoseconds
}

// State is the replicated state as far as this member has applied it.
func (r *localReplica) State() *fsm.State { return r.machine.state.Load() }

// Changed is closed when State returns a newer state than at the time of the call.
func (r *localReplica) Changed() <-chan struct{} { return r.machine.changedChan() }

// ID is this member's id.
func (r *localReplica) ID() api.MemberID { return r.id }

// Leader is the member that this one believes to be the leader, "" if it knows of none.
func (r *localReplica) Leader() api.MemberID {
	if replica := r.raft.Load(); replica != nil {
		return replica.Leader()
	}
	return ""
}

// LeaderURL is the base URL of the leader's control API. It is not known if this member leads itself.
func (r *localReplica) LeaderURL() (string, bool) {
	leader := r.Leader()
	if leader == "" || leader == r.ID() {
		return "", false
	}
	info, known := r.directory.Info(leader)
	return info.API, known
}

// IsLeader reports whether this member is the leader and ready to act as one. Between the election and that moment it may
// not have applied everything that earlier leaders had acknowledged.
func (r *localReplica) IsLeader() bool {
	replica := r.raft.Load()
	return replica != nil && replica.IsLeader() && r.leading.Load() != nil
}

// Term is the current Raft term.
func (r *localReplica) Term() uint64 {
	if replica := r.raft.Load(); replica != nil {
		return replica.Term()
	}
	return 0
}

// HasLeaderContact reports whether this member was the leader or heard from one within the last two seconds, or within the time
// of an election if that is longer.
func (r *localReplica) HasLeaderContact() bool {
	replica := r.raft.Load()
	if replica == nil {
		return false
	}
	now := time.Now()
	return replica.SinceContact(now) < r.contactMax || now.Sub(time.Unix(0, r.lastLed.Load())) < r.contactMax
}

// CaughtUp reports whether this member has applied what the leader had applied one gossip round ago. A member that hears
// from the leader but cannot write to its disk is in touch, yet not caught up.
func (r *localReplica) CaughtUp() bool {
	return r.State().Index >= r.directory.AppliedBefore(r.Leader())
}

// KnowsCluster reports whether this member may say to which cluster it belongs. After a start, it applies its log again. The
// log can begin with the founding of one cluster, and continue with a snapshot of another. So the member names its cluster
// only once it has led, or has the same one as its leader.
func (r *localReplica) KnowsCluster() bool {
	if r.identified.Load() {
		return true
	}
	own, named := r.State().Cluster, r.leaderNames.Load()
	if own == "" || named == nil || own != *named {
		return false
	}
	r.identified.Store(true)
	return true
}

// SetLeaderCluster records the cluster that the leader has named.
func (r *localReplica) SetLeaderCluster(cluster api.ClusterID) { r.leaderNames.Store(&cluster) }

// Linearize waits until State holds everything that was committed before the call.
func (r *localReplica) Linearize(ctx context.Context) error {
	replica := r.raft.Load()
	if replica == nil {
		return noLeader()
	}
	return asProblem(replica.Linearize(ctx))
}

// checkCommit commits a log entry that changes nothing.
func (r *localReplica) checkCommit(ctx context.Context) error {
	replica := r.raft.Load()
	if replica == nil {
		return noLeader()
	}
	return asProblem(replica.CheckCommit(ctx))
}

// Stats measures this member's log and disk.
func (r *localReplica) Stats(now time.Time) httpapi.MemberStats {
	stats := httpapi.MemberStats{LogBytes: consensus.DatabaseSize(r.dataDir)}
	stats.DiskFree, stats.DiskSize, _ = durable.DiskSpace(r.dataDir) // zero if this platform does not report it
	if replica := r.raft.Load(); replica != nil {
		stats.CommitIndex, stats.LastIndex = replica.CommitIndex(), replica.LastIndex()
		stats.SinceContact = replica.SinceContact(now)
		stats.WriteWait = replica.Disk().WriteWait(now)
	}
	return stats
}
