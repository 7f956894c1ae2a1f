package replication

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// A state to be restored goes through the log like any write, in pieces, so it reaches every replica in order and survives
// a change of primary. The first byte of such a record says which piece it is. These bytes are in logs: never renumber
// them.
const (
	pieceFirst uint8 = 1 // first piece: pieces of an earlier restore are discarded
	pieceNext  uint8 = 2 // a further piece
	pieceLast  uint8 = 3 // last piece: the state is complete
	pieceAbort uint8 = 4 // no more pieces will follow: those before are discarded
)

const pieceSize = 1 << 20

// partialRestore holds the pieces of a state that were applied so far.
type partialRestore struct{ spool slotlog.Spool }

// applyPiece applies one piece. With the last one the service's state is replaced.
func (a *applier) applyPiece(entry slotlog.Entry) error {
	if len(entry.Record) == 0 {
		return nil
	}
	if entry.Record[0] == pieceFirst || entry.Record[0] == pieceAbort {
		if err := a.discardPartial(entry.Seq - 1); err != nil {
			return err
		}
	}
	if entry.Record[0] == pieceFirst {
		spool, err := a.slot.log.store.Spool()
		if err == nil {
			a.partial = &partialRestore{spool}
			err = a.states.beginRestore(a.slot.number, entry.Seq)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrBroken, err)
		}
		a.setPartialStart(entry.Seq)
		if _, ok := a.states.service.(Durable); !ok {
			a.alarms.Service = entry.Seq // so that after a crash, the state saved before it is not taken for one that has the pieces
		}
	}
	if a.partial == nil {
		return nil // of a restore that was aborted
	}
	if _, err := a.partial.spool.Write(entry.Record[1:]); err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	if entry.Record[0] != pieceLast {
		return nil
	}
	err := a.replaceByPieces(entry)
	if errors.Is(err, ErrBroken) {
		return err // the next process restores the state again
	}
	return errors.Join(err, a.discardPartial(entry.Seq))
}

func (a *applier) replaceByPieces(last slotlog.Entry) error {
	r, err := a.partial.spool.Reader()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	defer r.Close()
	spooled := &errorReader{from: r}
	err = a.replaceParts(last, spooled)
	if spooled.failure != nil {
		return fmt.Errorf("%w: %w", ErrBroken, spooled.failure) // other replicas have restored the state
	}
	return err
}

// replaceParts replaces the alarms and the service's state, but not those that included the last piece before the process started.
func (a *applier) replaceParts(last slotlog.Entry, state io.Reader) (err error) {
	states, number := a.states, a.slot.number
	if last.Seq > a.alarmsAhead {
		if state, err = states.replaceAlarms(number, last.Seq, state); err != nil {
			return err
		}
	} else if state, err = skipAlarms(state); err != nil {
		return err
	}
	a.alarms.Service = last.Seq
	if last.Seq <= a.ahead {
		return nil
	}
	return states.replaceService(number, last.Seq, last.Digest, state, a.partial.spool.Reader)
}

// errorReader remembers why it could not be read.
type errorReader struct {
	from    io.Reader
	failure error
}

func (r *errorReader) Read(data []byte) (int, error) {
	n, err := r.from.Read(data)
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = err
	}
	return n, err
}

// discardPartial ends a restore, after a record.
func (a *applier) discardPartial(at seq) error {
	if a.partial == nil {
		return nil
	}
	_ = a.partial.spool.Close()
	a.partial = nil
	if err := a.states.endRestore(a.slot.number, at); err != nil {
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	a.setPartialStart(0)
	return nil
}

func (a *applier) setPartialStart(first seq) {
	a.slot.mu.Lock()
	defer a.slot.mu.Unlock()
	a.partialStart = first
}

// Restore replaces the slot's state on all replicas by one that Backup wrote. Unless overwrite is set, the slot must never have
// had a write.
func (e *Engine) Restore(ctx context.Context, number api.Slot, state io.Reader, overwrite bool) error {
	return e.RestoreAfter(ctx, number, state, overwrite, nil)
}

// RestoreAfter is Restore that calls prepare, unless that is nil, when the state is checked and nothing is changed yet. prepare gets the
// service's part of the state, and its error ends the restore.
func (e *Engine) RestoreAfter(ctx context.Context, number api.Slot, state io.Reader, overwrite bool, prepare func(service io.Reader) error) error {
	s := e.slots.get(number)
	op, err := s.beginOp(ctx)
	if err != nil {
		return err
	}
	defer op.end()
	if err := s.beginRestore(overwrite); err != nil {
		return err
	}
	defer s.endRestore()
	checked, done, err := e.states.check(number, state, prepare)
	if err != nil {
		return err
	}
	return errors.Join(op.appendState(ctx, checked), done())
}

// beginRestore admits one restore of the slot at a time: the pieces of two would be mistaken for one state.
func (s *slot) beginRestore(overwrite bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.restoring:
		return api.NewProblem(api.CodeConflict, "slot %d is being restored already", s.number)
	case s.log.last > 0 && !overwrite:
		return api.NewProblem(api.CodeConflict, "slot %d has state already", s.number).WithNext("restore over it with ?over=true")
	}
	s.restoring = true
	return nil
}

func (s *slot) endRestore() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restoring = false
	if s.primary != nil {
		s.primary.abortPartialRestore()
	}
}

// abortPartialRestore appends the record that ends a restore which was cut short, here or under another primary. While a
// restore is in progress the slot is not copied and its log not trimmed.
func (p *primary) abortPartialRestore() {
	start := p.slot.applier.partialStart
	if start == 0 || p.slot.restoring || p.state() != primaryServing || p.abortedRestore == start {
		return
	}
	p.abortedRestore = start
	p.appendRecord(recordRestore, []byte{pieceAbort})
}

// appendState appends a state to the log, piece by piece. If that is cut short, the last piece is missing, and the replicas
// discard the others.
func (o *slotOp) appendState(ctx context.Context, state io.Reader) error {
	kind := pieceFirst
	for {
		piece := make([]byte, 1, 1+pieceSize)
		piece[0] = kind
		piece, ended, err := readPiece(piece, state)
		if err != nil {
			return fmt.Errorf("cannot read the state: %w", err)
		}
		if err := o.appendPiece(ctx, piece); err != nil {
			return err
		}
		if ended {
			return o.appendPiece(ctx, []byte{pieceLast})
		}
		kind = pieceNext
	}
}

// readPiece reads until the piece is full or the state ends.
func readPiece(piece []byte, state io.Reader) (filled []byte, ended bool, err error) {
	for len(piece) < cap(piece) {
		n, err := state.Read(piece[len(piece):cap(piece)])
		piece = piece[:len(piece)+n]
		if errors.Is(err, io.EOF) {
			return piece, true, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
	return piece, false, nil
}

// appendPiece appends a piece and waits until it is applied.
func (o *slotOp) appendPiece(ctx context.Context, piece []byte) error {
	update, err := o.append(ctx, change{kind: recordRestore, record: piece}, func() {})
	if err != nil {
		return err
	}
	select {
	case <-update.done:
		return update.err
	case <-ctx.Done():
		return outcomeUnknown()
	}
}
