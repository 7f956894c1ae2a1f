package replication

import (
	"errors"
	"io"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

// incomingTimeout is how long the sender of a copy may be silent before what has arrived of the copy is deleted.
const incomingTimeout = time.Minute

// notNow refuses a copy for a reason that will pass. The sender offers it again.
const notNow = "not now"

// incomingCopy is a copy of a slot's state that is being received.
type incomingCopy struct {
	from     api.Replica
	offer    Offer
	state    *transfer.Receiver
	lastSeen time.Time // when the sender's last message arrived
}

// onOffer decides whether to accept a copy. It returns how much of it has arrived already, or why it is refused.
func (f *follower) onOffer(from api.Replica, offer Offer) (have transfer.Progress, refusal string) {
	s := f.slot
	switch {
	case offer.Epoch != f.log.meta.AdoptedEpoch || f.following != from || s.primary != nil:
		return have, notNow
	case s.config.InSync(f.engine.options.Self):
		return have, notNow // a replica in sync keeps its state
	case f.work != workNone:
		return have, notNow
	case f.engine.disk.isFull() || !f.engine.disk.fits(offer.Size):
		return have, diskNearlyFull
	}
	if in := f.incoming; in != nil && in.from == from && in.offer.Copy == offer.Copy {
		in.lastSeen = time.Now()
		return in.state.Resume(), ""
	}
	if refusal := s.refuseCopy(time.Now()); refusal != "" {
		return have, refusal
	}
	f.dropIncoming()
	spool, err := f.log.store.Spool()
	if err != nil {
		return have, "it cannot create a file: " + err.Error()
	}
	f.incoming = &incomingCopy{from: from, offer: offer, state: transfer.NewReceiver(spool), lastSeen: time.Now()}
	return have, ""
}

func (f *follower) dropIncoming() {
	if f.incoming != nil {
		_ = f.incoming.state.Close()
		f.incoming = nil
	}
}

// expireIncoming deletes what has arrived of a copy whose sender has been silent for too long.
func (f *follower) expireIncoming(now time.Time) {
	if f.incoming != nil && f.work != workReplacing && now.Sub(f.incoming.lastSeen) > incomingTimeout {
		f.dropIncoming()
	}
}

// onChunk receives a part of the state. After the last part the state is restored.
func (f *follower) onChunk(from api.Replica, m Chunk) {
	e, in := f.engine, f.incoming
	ack := ChunkAck{Slot: m.Slot, Copy: m.Copy} // as it is, it asks the sender to offer the copy again
	if in == nil || in.from != from || in.offer.Copy != m.Copy || f.work == workReplacing {
		e.peers.send(from.Node, ack)
		return
	}
	in.lastSeen = time.Now()
	have, advanced, err := in.state.Receive(m.Frame)
	switch {
	case errors.Is(err, transfer.ErrOutOfStep) || errors.Is(err, transfer.ErrDamaged):
		e.peers.send(from.Node, ack)
		return
	case err != nil:
		e.logger.Warn("cannot store a copy", "slot", m.Slot, "error", err)
		f.dropIncoming()
		ack.Refusal = "it cannot store the state: " + err.Error()
		e.peers.send(from.Node, ack)
		return
	}
	e.count.bytesIn.Add(uint64(len(m.Frame)))
	delay := e.copies.receiveRate.Reserve(len(m.Frame))
	if advanced {
		ack.Cursor, ack.Whole = have.Cursor, have.Done
		e.copies.delayed.add(delay, from.Node, ack)
	}
	if have.Done {
		f.work = workReplacing
		e.copies.startReplacement(func() { f.replaceState(in) })
	}
}

// replaceState replaces this store's state by a copy that has arrived, and reports the outcome to the sender. The slot is not
// locked.
func (f *follower) replaceState(in *incomingCopy) {
	s, e := f.slot, f.engine
	err := f.checkReplaceable()
	if err == nil {
		err = s.applier.replace(in.offer.Seq, in.offer.Digest, in.offer.History, func() (io.ReadCloser, error) {
			state, _, _, err := in.state.Open()
			return state, err
		})
	}
	if errors.Is(err, ErrBroken) {
		e.fail(err)
	}
	s.mu.Lock()
	f.dropIncoming()
	f.work = workNone
	if err == nil {
		f.logsAgree, f.answered = false, true // the primary sends Start again
	}
	s.becomePrimaryIfDue()
	s.mu.Unlock()
	ack := ChunkAck{Slot: s.number, Copy: in.offer.Copy, Whole: true, Restored: err == nil}
	if err != nil {
		e.logger.Warn("cannot restore a copy", "slot", s.number, "error", err)
		ack.Refusal = "it cannot restore the state: " + err.Error()
	} else {
		e.count.copiesIn.Add(1)
	}
	e.peers.send(in.from.Node, ack)
	e.reconciles.add(s) // the slot may no longer be wanted here
}

var errInSync = errors.New("the replica is in sync and keeps its state")

// checkReplaceable returns an error if this store has become in sync since the copy was offered.
func (f *follower) checkReplaceable() error {
	f.slot.mu.Lock()
	defer f.slot.mu.Unlock()
	if f.slot.config.InSync(f.engine.options.Self) {
		return errInSync
	}
	return nil
}
