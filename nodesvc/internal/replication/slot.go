package replication

import (
	"slices"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/keylocks"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

type (
	slotConfig = ownership.Config[api.Replica]
	seq        = ownership.Seq
)

// slot is one slot of this store: its lock, its newest configuration and the role that this store has in it. The log, the
// service's state and each role have their own types, which share the lock. The lock is never held during I/O, while a goroutine
// waits, or during calls of the service: messages and writes to the log are only queued.
type slot struct {
	engine  *Engine
	number  api.Slot
	keys    keylocks.Set // updates of one key run one after another, in the order in which they came
	applier *applier     // its lock is taken before mu
	inSync  atomic.Int32 // replicas in config, for those who do not have mu

	mu             slotLock
	config         slotConfig    // the newest known
	configPosition uint64        // where in the control plane's log config is from; 0: another replica sent it
	otherEpoch     api.Epoch     // the last one in which another store is known to have been primary
	want           []api.NodeID  // the nodes that should hold the slot, the primary to be first
	recovering     bool          // the control plane was restored, and waits for nodes to report what they hold
	statusChanged  chan struct{} // closed and replaced when status may have changed

	log      *replicaLog
	primary  *primary // nil: this store is not primary
	follower *follower
	borrowed int64 // bytes of the reserve, since the disks last had room; see admit

	wasEmptyAtStart bool // this process has found no state of the slot
	isSuperseded    bool // the state is outdated, and not deleted yet; see supersede.go

	check   slotCheck
	archive slotArchive

	isProposing     bool   // a slot has one proposal in flight at a time
	releaseProposal func() // gives back its place in a changeLimiter; nil: it took none

	awaitsPlace bool // the last step had no place in a changeLimiter, which reconciles the slot again
	staysInUse  bool // the last step waited for the slot to be idle; see isUnfinished
	retry       handoverRetry
	savesCommit bool             // the commitSaver has it in its queue
	restoring   bool             // a call of Restore is in progress
	abandoned   []*pendingUpdate // updates whose outcome is unknown, for a worker to resolve
}

func newSlot(engine *Engine, number api.Slot, found slotlog.LoadedSlot) *slot {
	s := &slot{engine: engine, number: number, statusChanged: make(chan struct{}), wasEmptyAtStart: !found.HasState}
	s.mu.active, s.mu.number = engine.slots.active, number
	engine.slots.active.add(number)
	s.log, s.applier = newReplicaLog(s, found), &applier{slot: s, states: engine.states}
	s.follower = &follower{slot: s, engine: engine, log: s.log}
	return s
}

// isSelf reports whether a replica is this store.
func (s *slot) isSelf(replica api.Replica) bool { return replica == s.engine.options.Self }

// isWanted reports whether a node should hold the slot.
func (s *slot) isWanted(node api.NodeID) bool { return slices.Contains(s.want, node) }

// isUnderReplicated reports whether fewer replicas are in sync than the cluster's settings require.
func (s *slot) isUnderReplicated() bool { return len(s.config.ISR) < s.engine.cluster.replicaCount() }

// copyRank orders the slots that wait to be copied. Those with the fewest replicas come first, so a repair does not wait for moves.
func (s *slot) copyRank() int { return int(s.inSync.Load()) }

// advance acts on what the log and the replicas have reported. As primary the store commits records and sends them to the replicas, as
// follower it acknowledges them. The slot is locked.
func (s *slot) advance() {
	s.log.refresh()
	if s.primary != nil {
		s.primary.updateCommit()
		s.primary.sendRecords()
	} else {
		s.follower.sendAcks()
	}
	s.engine.commitSaver.add(s)
}

// mayApply reports whether records wait to be applied. The slot is locked.
func (s *slot) mayApply() bool { return s.applier.applied < s.log.applyLimit() }

// scheduleApply wakes a worker if there are such records. The slot is locked.
func (s *slot) scheduleApply() {
	if s.mayApply() {
		s.engine.workers.add(s)
	}
}

// process does the slot's work that is due, and reports whether to call changeState.
func (s *slot) process() (changesState bool) {
	s.mu.Lock()
	s.advance()
	abandoned := s.abandoned
	s.abandoned = nil
	changesState = s.mayApply() || s.follower.work == workDeleting
	s.mu.Unlock()
	for _, update := range abandoned {
		s.engine.count.unknown.Add(1)
		update.resolve(nil, outcomeUnknown())
	}
	return changesState
}

// changeState applies what is committed, and deletes the state if that is due. Only one worker at a time calls it.
func (s *slot) changeState() {
	s.mu.Lock()
	mayApply, mayDelete := s.mayApply(), s.follower.work == workDeleting
	s.mu.Unlock()
	if mayDelete {
		if err := s.follower.deleteState(); err != nil {
			s.engine.fail(err)
			return
		}
	}
	if mayApply {
		if err := s.applier.applyNext(); err != nil {
			s.engine.fail(err)
			return
		}
		s.recordsApplied()
	}
}

// recordsApplied does what had to wait for records to be applied.
func (s *slot) recordsApplied() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.primary != nil {
		s.primary.trimMemory()
		s.primary.updateCommit()
		s.primary.abortPartialRestore()
	} else {
		s.log.trimMemory(s.applier.applied)
	}
	s.scheduleApply()
	s.engine.trimmer.add(s)
}

// close resolves the updates that wait, because the engine is closing.
func (s *slot) close() {
	s.mu.Lock()
	waiting := s.abandoned
	s.abandoned = nil
	if s.primary != nil {
		waiting = append(waiting, s.primary.waiting...)
		s.primary.waiting = nil
	}
	s.mu.Unlock()
	for _, update := range waiting {
		update.resolve(nil, outcomeUnknown())
	}
}
