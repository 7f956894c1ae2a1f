package consensus

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// inbox passes the requests of other members to Raft. It closes two ways in which Raft 1.7.3 applies entries that are not committed.
// Both cures are on the receiving side, so they also hold under a leader of an earlier release.
type inbox struct {
	raft     atomic.Pointer[raft.Raft] // nil while Raft starts
	requests chan raft.RPC             // Raft's main goroutine reads them

	closeOnce sync.Once
	closed    chan struct{}
	running   sync.WaitGroup
}

// openInbox reads the requests that the transport has received, except heartbeats. Those of pipelines are among them.
func openInbox(received <-chan raft.RPC) *inbox {
	in := &inbox{requests: make(chan raft.RPC), closed: make(chan struct{})}
	in.running.Go(func() {
		for {
			select {
			case rpc := <-received:
				limitCommit(rpc)
				in.deliver(rpc)
			case <-in.closed:
				return
			}
		}
	})
	return in
}

// limitCommit lets a request commit only the entries that it proves to be the leader's: its own, and those before them. See figure 2
// of the Raft paper. Raft 1.7.3 commits up to the follower's last entry, which may be left from a former leader.
func limitCommit(rpc raft.RPC) {
	if request, isAppend := rpc.Command.(*raft.AppendEntriesRequest); isAppend {
		request.LeaderCommitIndex = min(request.LeaderCommitIndex, lastProven(request))
	}
}

// lastProven is the index up to which a member's log equals the leader's, once the member has accepted a request.
func lastProven(request *raft.AppendEntriesRequest) uint64 {
	return request.PrevLogEntry + uint64(len(request.Entries))
}

func (in *inbox) deliver(rpc raft.RPC) {
	select {
	case in.requests <- rpc:
	case <-in.closed:
		rpc.Respond(nil, raft.ErrRaftShutdown)
	}
}

// sortHeartbeats returns a handler that leaves a heartbeat to the main goroutine if it would change this member's term or role.
//
// Raft handles heartbeats beside that goroutine, so that they do not wait for the disk. But a leader that learns a later term there
// can still append a proposal, with that term. The member then takes its entry for the new leader's of the same index, and applies it.
func (in *inbox) sortHeartbeats(handle func(raft.RPC)) func(raft.RPC) {
	return func(rpc raft.RPC) {
		if in.keepsTermAndRole(rpc) {
			handle(rpc)
			return
		}
		in.deliver(rpc)
	}
}

func (in *inbox) keepsTermAndRole(rpc raft.RPC) bool {
	heartbeat, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
	node := in.raft.Load()
	if !isAppend || node == nil {
		return false
	}
	term := node.CurrentTerm()
	isRefused := heartbeat.Term < term
	isFollowed := heartbeat.Term == term && node.State() == raft.Follower
	return isRefused || isFollowed
}

// close refuses the requests that wait for Raft.
func (in *inbox) close() {
	in.closeOnce.Do(func() { close(in.closed) })
	in.running.Wait()
}
