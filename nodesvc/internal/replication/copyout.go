package replication

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/transfer"
)

const (
	offerTimeout    = 10 * time.Second // for the reply to an offer
	restoreTimeout  = 2 * time.Minute  // for the other store to restore the state
	copyAttemptsMax = 5                // connections over which one copy is sent
	copyRetryDelay  = 200 * time.Millisecond
	smallStateMax   = 256 << 10 // bytes of a state that does not need a place in copyManager.sends
)

var (
	errRefused     = errors.New("the other node refused")
	errNoReply     = errors.New("the other node did not answer")
	errRestoring   = errors.New("the slot is being restored")
	errInterrupted = errors.New("the copy was interrupted")
	errLarge       = errors.New("the state is large")
)

// outgoingCopy is a copy of a slot's state to another store.
type outgoingCopy struct {
	id     uint64
	slot   *slot
	to     api.Replica
	ctx    context.Context // ends when the copy is cancelled
	cancel context.CancelFunc

	sent     atomic.Uint64 // bytes, on all connections
	view     View          // the state
	isLarge  bool          // it needs a place in copyManager.sends
	sender   *transfer.Sender
	offer    Offer           // written with the slot locked
	replies  chan OfferReply // holds one
	restored chan ChunkAck   // holds one: that the state was restored, or why the copy ends

	mu        sync.Mutex
	interrupt context.CancelFunc // ends sending over the present connection; nil: nothing is being sent
}

// startCopy gives a replica a copy of the slot's state.
func (p *primary) startCopy(r *progress) { r.copy = p.engine.copies.startCopy(p.slot, r.replica) }

// report records the outcome of a copy.
func (out *outgoingCopy) report(err error) {
	s := out.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.primary
	if p == nil || p.replicas[out.to] == nil || p.replicas[out.to].copy != out {
		return
	}
	r := p.replicas[out.to]
	r.copy = nil
	switch {
	case err == nil:
		r.state, r.copiedAt = stateProbe, out.offer.Seq
		p.sendStart(r)
		if h := p.handover; h != nil && h.to == out.to && h.state == handoverWaiting {
			h.state = handoverCopied
		}
	case out.ctx.Err() != nil:
	case !errors.Is(err, errNoReply) && !errors.Is(err, transfer.ErrStartOver):
		r.block(err.Error(), time.Now())
		p.engine.mover.copyFailed(p, r, time.Now())
	}
	s.engine.reconciles.add(s)
}

// run makes the copy, over as many connections as it takes.
func (out *outgoingCopy) run() error {
	release, err := out.slot.engine.copies.captures.AcquireRanked(out.ctx, out.slot.copyRank)
	if err != nil {
		return err
	}
	defer release()
	if err := out.captureState(); err != nil {
		return err
	}
	if err := out.slot.saveCommitForCopy(); err != nil {
		return err
	}
	for range copyAttemptsMax {
		err = out.attempt()
		if errors.Is(err, errLarge) {
			out.isLarge = true
			err = out.attempt()
		}
		if err == nil || errors.Is(err, errRefused) || errors.Is(err, transfer.ErrStartOver) || out.ctx.Err() != nil {
			return err
		}
		select {
		case <-out.ctx.Done():
		case <-time.After(copyRetryDelay):
		}
	}
	return err
}

// finish reports the outcome of run and frees what the copy held.
func (out *outgoingCopy) finish(err error) {
	defer out.cancel()
	e := out.slot.engine
	if out.view != nil {
		out.sender.Close()
		err = errors.Join(err, out.view.Close())
	}
	if err == nil {
		e.count.copiesOut.Add(1)
	} else if out.ctx.Err() == nil {
		e.logger.Info("cannot copy a slot", "slot", out.slot.number, "to", out.to.Node, "error", err)
	}
	out.report(err)
}

// captureState takes the slot's state as it is now. The records after it stay in the log until the copy has ended.
func (out *outgoingCopy) captureState() error {
	s := out.slot
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	if s.applier.partial != nil || s.applier.applied < s.applier.reached() {
		return errRestoring
	}
	s.mu.Lock()
	out.offer = Offer{Copy: out.id, Seq: s.applier.applied, Digest: s.applier.tip, History: s.log.metaCopy().History}
	isUnsound := s.check.isUnsound
	s.mu.Unlock()
	if isUnsound {
		return errUnsound
	}
	view, err := s.engine.states.view(s.number)
	if err != nil {
		return err
	}
	out.view, out.sender = view, transfer.NewSender(view, s.engine.copies.sendRate)
	return nil
}

// attempt sends what the other store does not have of the state, and waits until it has restored it. Config.CopySlots limits
// only the sending of large states: while one is written to the other store's disk, the next can be sent. Small ones are sent
// together, because most of the time they wait for the other node's answers.
func (out *outgoingCopy) attempt() error {
	sendErr := out.send()
	if sendErr != nil && (!errors.Is(sendErr, errInterrupted) || errors.Is(sendErr, errLarge)) {
		return sendErr
	}
	timeout := restoreTimeout
	if sendErr != nil {
		timeout = 0 // the other store may have said why
	}
	ack, err := receiveWithin(out.ctx, out.restored, timeout)
	switch {
	case err != nil:
		return errors.Join(sendErr, err)
	case ack.Refusal != "":
		return fmt.Errorf("%w: %s", errRefused, ack.Refusal)
	case !ack.Restored:
		return errNoReply
	default:
		return nil
	}
}

// send offers the state and sends it; if it is large, once there is a place.
func (out *outgoingCopy) send() error {
	e := out.slot.engine
	if out.isLarge {
		release, err := e.copies.sends.AcquireRanked(out.ctx, out.slot.copyRank)
		if err != nil {
			return err
		}
		defer release()
	}
	offer, err := out.currentOffer()
	if err != nil {
		return err
	}
	discard(out.replies)
	discard(out.restored)
	if !e.peers.send(out.to.Node, offer) {
		return errNoReply
	}
	reply, err := receiveWithin(out.ctx, out.replies, offerTimeout)
	switch {
	case err != nil:
		return err
	case reply.Refusal == notNow:
		return errNoReply
	case reply.Refusal != "":
		return fmt.Errorf("%w: %s", errRefused, reply.Refusal)
	}
	if err := out.sendFrom(transfer.Progress{Cursor: reply.Cursor, Done: reply.Whole}); err != nil {
		return fmt.Errorf("%w: %w", errInterrupted, err)
	}
	return nil
}

// currentOffer returns the offer for the current epoch.
func (out *outgoingCopy) currentOffer() (Offer, error) {
	s := out.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.primary == nil {
		return Offer{}, errNoReply
	}
	offer := out.offer
	offer.SlotEpoch = s.primary.slotEpoch()
	return offer, nil
}

// sendFrom sends the part of the state that the other store does not have. It ends when the connection does, and with errLarge
// if the state turns out to be large.
func (out *outgoingCopy) sendFrom(have transfer.Progress) error {
	e := out.slot.engine
	ctx, cancel := context.WithCancel(out.ctx)
	defer cancel()
	out.setInterrupt(cancel)
	defer out.setInterrupt(nil)
	sent := 0
	return out.sender.Send(ctx, have, func(ctx context.Context, frame []byte) error {
		if sent += len(frame); sent > smallStateMax && !out.isLarge {
			return errLarge
		}
		m := Chunk{Slot: out.slot.number, Copy: out.id, Frame: frame}
		if err := e.options.Network.SendBulk(ctx, out.to.Node, m.kind(), m.append(nil)); err != nil {
			return err
		}
		e.copies.sent.Store(true)
		e.count.bytesOut.Add(uint64(len(frame)))
		out.sent.Add(uint64(len(frame)))
		return nil
	})
}

func (out *outgoingCopy) setInterrupt(cancel context.CancelFunc) {
	out.mu.Lock()
	defer out.mu.Unlock()
	out.interrupt = cancel
}

// connectionLost ends everything that waits for the other store.
func (out *outgoingCopy) connectionLost() {
	out.mu.Lock()
	defer out.mu.Unlock()
	trySend(out.restored, ChunkAck{}) // neither restored nor refused
	trySend(out.replies, OfferReply{Refusal: notNow})
	if out.interrupt != nil {
		out.interrupt()
	}
}

// onAck handles an acknowledgement. One that refuses the copy, or asks for it to be offered again, ends sending.
func (out *outgoingCopy) onAck(m ChunkAck) {
	switch {
	case m.Restored:
		trySend(out.restored, m)
	case m.Refusal != "" || m.Cursor == 0 && !m.Whole:
		trySend(out.restored, m)
		out.connectionLost()
	default:
		out.sender.Acked(transfer.Progress{Cursor: m.Cursor, Done: m.Whole})
	}
}

// trySend sends m unless the channel is full: then nothing waits for it.
func trySend[M any](to chan M, m M) {
	select {
	case to <- m:
	default:
	}
}

func discard[M any](replies chan M) {
	select {
	case <-replies:
	default:
	}
}

func receiveWithin[M any](ctx context.Context, replies <-chan M, timeout time.Duration) (m M, err error) {
	select {
	case m = <-replies:
		return m, nil
	case <-ctx.Done():
		return m, ctx.Err()
	case <-time.After(timeout):
	}
	select { // if both were ready, the first select may have taken the time-out
	case m = <-replies:
		return m, nil
	default:
		return m, errNoReply
	}
}
