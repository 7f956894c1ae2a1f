package replication

import (
	"time"

	"github.com/stead-io/stead/api"
)

// commitInterval is how long a replica may wait to learn of a commit that no further record follows.
const commitInterval = 10 * time.Millisecond

// notifyCommit has the replicas of a slot told soon how far they may apply records.
func (e *Engine) notifyCommit(s *slot) {
	e.committed.add(s.number)
	e.notifier.soon()
}

// sendCommits sends each replica one message, for all slots that have committed records.
func (e *Engine) sendCommits() {
	messages := make(map[api.Replica]*Commits)
	e.committed.take(func(number api.Slot) {
		s := e.slots.get(number)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.primary != nil {
			s.primary.collectCommits(messages)
		}
	})
	for replica, message := range messages {
		e.peers.send(replica.Node, *message)
	}
}

// collectCommits adds how far the slot is committed to the messages of the replicas that are sent its records.
func (p *primary) collectCommits(messages map[api.Replica]*Commits) {
	for replica, r := range p.replicas {
		if r.state != stateReplicate {
			continue
		}
		if messages[replica] == nil {
			messages[replica] = &Commits{}
		}
		messages[replica].Slots = append(messages[replica].Slots, Commit{SlotEpoch: p.slotEpoch(), Seq: p.log.commit})
	}
}

// onCommits handles the message of another node.
func (e *Engine) onCommits(from api.Replica, m Commits) {
	for _, commit := range m.Slots {
		if int(commit.Slot) < e.slots.count() {
			s := e.slots.get(commit.Slot)
			s.mu.Lock()
			s.follower.onCommit(from, commit)
			s.mu.Unlock()
		}
	}
}
