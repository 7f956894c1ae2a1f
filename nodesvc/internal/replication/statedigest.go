package replication

import (
	"context"
	"crypto/sha256"
	"errors"
	"hash"
	"time"

	"github.com/stead-io/stead/api"
)

// captureTimeout is how long a replica may take to apply the record after which its state is compared.
const captureTimeout = 30 * time.Second

var (
	errNotApplied = errors.New("it has not applied the slot's records in time")
	errReplaying  = errors.New("it is restoring the slot, or applying its records again")
)

// capture is a request for the slot's state after a record. The applier takes the state when it gets there.
type capture struct {
	at   seq
	done chan struct{} // closed when view or err is set
	view View
	err  error
}

// requestCapture asks for the state after a record, beyond which nothing is committed yet. It replaces an earlier request. The slot is
// locked.
func (s *slot) requestCapture(at seq) *capture {
	c := &capture{at: at, done: make(chan struct{})}
	if earlier := s.check.capture.Swap(c); earlier != nil {
		earlier.err = errComparing
		close(earlier.done)
	}
	return c
}

// captureIfDue takes the state if a comparison waits for it. a.mu is held.
func (a *applier) captureIfDue() {
	s := a.slot
	c := s.check.capture.Load()
	if c == nil || a.applied < c.at || !s.check.capture.CompareAndSwap(c, nil) {
		return
	}
	defer close(c.done)
	if a.reached() != c.at || a.partial != nil {
		c.err = errReplaying
		return
	}
	c.view, c.err = s.engine.states.view(s.number)
}

// awaitCapture returns the state that was requested. The caller closes it.
func (s *slot) awaitCapture(ctx context.Context, c *capture) (View, error) {
	s.applier.mu.Lock()
	s.applier.captureIfDue()
	s.applier.mu.Unlock()
	_, _ = receiveWithin(ctx, c.done, captureTimeout)
	if s.check.capture.CompareAndSwap(c, nil) {
		return nil, errNotApplied
	}
	<-c.done
	return c.view, c.err
}

// digestOf returns the digest of a state that was requested. If the state is damaged, the engine fails.
func (s *slot) digestOf(ctx context.Context, c *capture, pace Pace) (digest [sha256.Size]byte, err error) {
	view, err := s.awaitCapture(ctx, c)
	if err != nil {
		return digest, s.engine.failIfDamaged(err)
	}
	sum := pacedHash{sha256.New(), func(bytes int) error { return s.engine.paces[pace].Wait(ctx, bytes) }}
	_, err = view.WriteTo(sum)
	return [sha256.Size]byte(sum.Sum(nil)), s.engine.failIfDamaged(errors.Join(err, view.Close()))
}

// pacedHash calls pace before each write.
type pacedHash struct {
	hash.Hash
	pace func(bytes int) error
}

// Write implements io.Writer.
func (h pacedHash) Write(data []byte) (int, error) {
	if err := h.pace(len(data)); err != nil {
		return 0, err
	}
	return h.Hash.Write(data)
}

// onCompare has the digest of this store's state sent to the primary. It ends the work on an earlier request.
func (f *follower) onCompare(from api.Replica, m Compare) {
	s, e := f.slot, f.engine
	answer := Compared{SlotEpoch: m.SlotEpoch, ID: m.ID, Witness: s.isWitness()}
	if !f.isFollowing(from, m.Epoch) || f.work != workNone {
		answer.Refusal = "it does not follow the primary now"
		e.peers.send(from.Node, answer)
		return
	}
	if s.check.cancelAnswer != nil {
		s.check.cancelAnswer()
	}
	ctx, cancel := context.WithCancel(e.copies.ctx)
	s.check.cancelAnswer = cancel
	c := s.requestCapture(m.Seq)
	e.copies.start(func() {
		defer cancel()
		var err error
		if answer.Digest, err = s.digestOf(ctx, c, m.Pace); err != nil {
			answer.Refusal = err.Error()
		}
		e.peers.send(from.Node, answer)
	})
}
