package replication

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// Why a log cannot be cut. These pass by themselves.
var (
	errCutBehind  = errors.New("its replica has yet to catch up, or to be dropped")
	errCutUnsaved = errors.New("a restore of the slot is in progress, or was broken off and no write has followed")
	errCutNeeded  = errors.New("another node is getting an earlier state of the slot from it")
)

// These last until an operator acts.
var (
	errCutLostLast   = errors.New(api.ErasureStuck + "the slot has lost the deletion, as after stead slots force; erase the key again")
	errCutLeftBehind = errors.New(api.ErasureStuck + "this node has state of the key's slot from before another node served it; " +
		"drain the node, which deletes all its state")
)

// Applied returns how far this store has applied the log of a slot. A record that is being applied counts.
func (e *Engine) Applied(number api.Slot) api.LogPosition {
	s := e.slots.get(number)
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	return api.LogPosition{Seq: uint64(s.applier.applied)}
}

// CutLogs removes the records up to a position from the log of each slot, durably, and replaces saved states that are older. Then this
// store has no state from before the position, and can send none: a replica that lacks those records gets a copy. Their bytes stay in
// files until a purge. CutLogs returns an error for each slot with which it has to be called again.
func (e *Engine) CutLogs(positions map[api.Slot]api.LogPosition) map[api.Slot]error {
	e.trimmer.trimming.Lock()
	defer e.trimmer.trimming.Unlock()
	failures := make(map[api.Slot]error)
	var ready, unsaved []*slot
	for number, at := range positions {
		s := e.slots.get(number)
		s.mu.Lock()
		hasRecords, err := s.checkCut(at)
		s.mu.Unlock()
		if err != nil {
			failures[number] = err
		} else if ready = append(ready, s); hasRecords {
			unsaved = append(unsaved, s)
		}
	}
	saved, err := e.trimmer.save(unsaved)
	if err != nil {
		e.fail(err)
	}
	written := make(map[api.Slot]chan error)
	for _, s := range ready {
		written[s.number] = make(chan error, 1)
		if err != nil {
			written[s.number] <- err
		} else if refusal := s.queueCut(positions[s.number], saved[s], written[s.number]); refusal != nil {
			written[s.number] <- refusal
		}
	}
	for number, done := range written {
		if err := <-done; err != nil {
			failures[number] = err
		}
	}
	return failures
}

// checkCut returns why the log cannot be cut at a position now. hasRecords says that it may have records up to there. The slot is locked.
func (s *slot) checkCut(at api.LogPosition) (hasRecords bool, err error) {
	f, history, last := s.follower, s.log.meta.History, seq(at.Seq)
	if f.work != workNone {
		return false, errCutBehind
	}
	if f.incoming != nil && f.incoming.offer.Seq < last {
		f.dropIncoming()
	}
	if !s.log.meta.HasState && s.log.last == 0 {
		return false, nil
	}
	// With state none, the stores share no log. So only the store that has made the deletion has it.
	isOtherLog := at.Epoch > 0 && s.engine.options.Control == nil &&
		!slices.ContainsFunc(history, func(start ownership.EpochStart) bool { return start.Epoch == at.Epoch })
	isLater := len(history) > 0 && history[0].Epoch > at.Epoch
	switch {
	case isOtherLog && (s.log.last == 0 || isLater):
		return false, nil
	case isOtherLog && s.config.Epoch < at.Epoch: // the ring that supersedes the state is on its way
		return false, errCutBehind
	case isOtherLog:
		return false, errCutLeftBehind
	}
	for _, start := range history {
		if at.Epoch > 0 && start.Epoch > at.Epoch && start.Start <= last {
			return false, errCutLostLast
		}
	}
	// The history is that of the last primary with whose log this one has agreed.
	if at.Epoch > 0 && (len(history) == 0 || history[len(history)-1].Epoch < at.Epoch) || s.applier.applied < last {
		return false, errCutBehind
	}
	if s.primary != nil && s.primary.isSendingBefore(last) {
		return false, errCutNeeded
	}
	if s.isCutHeld(last) {
		return false, errCutHeld
	}
	return s.log.meta.Base < last, nil
}

// isSendingBefore reports whether a replica is getting a copy from before a record, or the records up to it.
func (p *primary) isSendingBefore(last seq) bool {
	for _, r := range p.replicas {
		isCopied := r.copy != nil && r.copy.offer.Copy != 0 && r.copy.offer.Seq < last
		follows := r.state == stateReplicate || slices.Contains(p.pending, r.replica)
		if isCopied || follows && max(r.acked, r.copiedAt) < last {
			return true
		}
	}
	return false
}

// queueCut queues the write that cuts the log, unless it returns an error. done gets the outcome of that write.
func (s *slot) queueCut(at api.LogPosition, saved savedState, done chan<- error) error {
	log, isPurger := s.log.store.(slotlog.Purger)
	if !isPurger {
		return errors.ErrUnsupported
	}
	last := seq(at.Seq)
	var entries []slotlog.Entry
	if saved.upTo >= last && last > 0 {
		var err error
		if entries, err = s.log.store.Read(s.number, last, 1); err != nil && !errors.Is(err, slotlog.ErrTrimmed) {
			return fmt.Errorf("cannot cut the log: %w", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	hasRecords, err := s.checkCut(at)
	switch {
	case err != nil:
		return err
	case hasRecords && s.log.mark.truncationCount() != saved.truncations:
		return errCutBehind
	case hasRecords && saved.upTo < last:
		return errCutUnsaved
	}
	var meta *slotlog.Meta
	if hasRecords && len(entries) > 0 { // otherwise a trim has gone further
		if s.isWitness() {
			s.check.agreedBase = last
		}
		s.log.meta.Base, s.log.meta.Digest = last, entries[0].Digest
		meta = new(s.log.metaCopy())
	}
	if stale := slices.IndexFunc(s.log.tail, func(e slotlog.Entry) bool { return e.Seq == last }); stale >= 0 {
		s.log.tail = slices.Clone(s.log.tail[stale+1:])
	}
	s.takeFresh()
	log.Cut(s.number, meta, func(err error) { done <- err })
	return nil
}
