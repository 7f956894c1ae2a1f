package replication

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
)

// catchUp brings a replica up to date: with records if the log reaches back far enough, otherwise with a copy.
func (managedMover) catchUp(p *primary, replica api.Replica, now time.Time) {
	if !p.takeJoinPlace() {
		return
	}
	r := p.replicas.get(replica)
	switch {
	case !r.started && now.Sub(r.startSentAt) > startTimeout:
		p.sendStart(r) // also before a copy: a replica takes none in an epoch that it does not know
	case r.state == stateCopy && r.copy == nil:
		p.startCopy(r)
	case r.state == stateReplicate:
		p.engine.workers.add(p.slot)
	}
}

// bulkRecords are the next records that a replica lacks, with what they depend on.
type bulkRecords struct {
	Append
	primary   *primary
	from      seq
	startedAt time.Time // when the replica was sent the Start that it has answered
}

// send sends the replica the next records that it lacks, as many as fit a message. The slot is not locked while they are read
// and sent.
func (t bulkTask) send(ctx context.Context, required bool) (sent sentRecords) {
	s, r := t.slot, t.replica
	e := s.engine
	defer e.workers.add(s) // there may be more to send
	next, ok := t.next()
	if !ok {
		return sent
	}
	buffer := bulkBuffers.Get().(*[]byte)
	defer bulkBuffers.Put(buffer)
	*buffer = next.Append.append((*buffer)[:0])
	body := *buffer
	err := error(nil)
	if !required {
		err = e.copies.sendRate.Wait(ctx, len(body))
		e.copies.sent.Store(true)
	}
	if err == nil {
		err = e.options.Network.SendBulk(ctx, r.replica.Node, next.kind(), body)
	}
	if err == nil && !required {
		e.count.caughtUp.Add(uint64(len(body)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.inBulk = false
	if !t.isCurrent(next) {
		return sent
	}
	if err != nil {
		r.disconnected() // Start is sent once there is a connection again
		return sent
	}
	p := s.primary
	r.sentUpTo(next.Entries[len(next.Entries)-1].Seq)
	r.live = r.live || p.log.last-r.sent <= joinLagMax
	e.notifyCommit(s) // the replica may have been told of a commit before it had the record
	e.reconciles.add(s)
	return sentRecords{bulkTask: t, last: r.sent, size: len(body)}
}

// isCurrent reports whether the replica still waits for these records.
func (t bulkTask) isCurrent(next bulkRecords) bool {
	p, r := t.slot.primary, t.replica
	return p != nil && p == next.primary && p.epoch == next.Epoch && p.replicas[r.replica] == r &&
		r.state == stateReplicate && r.sent+1 == next.from && r.startSentAt.Equal(next.startedAt)
}

// next returns the next records that the replica lacks, from memory or from disk. ok is false if there are none.
func (t bulkTask) next() (next bulkRecords, ok bool) {
	s, r := t.slot, t.replica
	s.mu.Lock()
	p := s.primary
	if p == nil || p.replicas[r.replica] != r || r.state != stateReplicate || r.sent >= p.log.last {
		r.inBulk = false
		s.mu.Unlock()
		return next, false
	}
	next = bulkRecords{SlotEpoch: p.slotEpoch(), Commit: p.log.commit, primary: p, from: r.sent + 1, startedAt: r.startSentAt}
	entries := p.log.inMemory(next.from)
	s.mu.Unlock()
	if len(entries) == 0 {
		var err error
		entries, err = s.log.store.Read(s.number, next.from, bulkPayloadMax)
		if err != nil || len(entries) == 0 {
			t.needsCopy(next)
			return next, false
		}
	}
	next.Entries = fitting(entries, bulkPayloadMax)
	return next, true
}

// needsCopy gives up sending the replica records: the log no longer reaches back that far.
func (t bulkTask) needsCopy(next bulkRecords) {
	s, r := t.slot, t.replica
	s.mu.Lock()
	defer s.mu.Unlock()
	r.inBulk = false
	if t.isCurrent(next) {
		r.state = stateCopy
		s.primary.resetAcked(r)
		s.engine.reconciles.add(s)
	}
}
