package replication

import (
	"time"

	"github.com/stead-io/stead/api"
)

// commitInterval is how long a replica may wait to learn of a commit that no further record follows.
const commitInterval = 10 * time.Millisecond

// commitNotifier sends replicas how far they may apply records, many slots in one message.
type commitNotifier struct {
	engine *Engine
	slots  slotSet // in which records were committed since the last message
}

func newCommitNotifier(engine *Engine) *commitNotifier {
	return &commitNotifier{engine: engine, slots: newSlotSet(engine.slots.count())}
}

func (c *commitNotifier) add(s *slot) {
	c.slots.add(s.number)
	c.engine.notifier.soon()
}

// send sends each replica one message.
func (c *commitNotifier) send() {
	messages := make(map[api.Replica]*Commits)
	c.slots.take(func(number api.Slot) {
		s := c.engine.slots.get(number)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.primary != nil {
			s.primary.collectCommits(messages)
		}
	})
	for replica, message := range messages {
		c.engine.peers.send(replica.Node, *message)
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
func (c *commitNotifier) onCommits(from api.Replica, m Commits) {
	for _, commit := range m.Slots {
		if int(commit.Slot) < c.engine.slots.count() {
			s := c.engine.slots.get(commit.Slot)
			s.mu.Lock()
			s.follower.onCommit(from, commit)
			s.mu.Unlock()
		}
	}
}
