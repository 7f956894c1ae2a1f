package replication

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Backup writes the slot's state as it was at some moment during the call. It calls begin first, with the epoch and the last
// record that the state includes, and writes to what that returns.
func (e *Engine) Backup(ctx context.Context, number api.Slot, begin func(api.Epoch, ownership.Seq) (io.Writer, error)) error {
	op, err := e.slots.get(number).beginOp(ctx)
	if err != nil {
		return err
	}
	view, epoch, at, err := op.view(ctx)
	op.end()
	if err != nil {
		return err
	}
	defer view.Close()
	w, err := begin(epoch, at)
	if err != nil {
		return err
	}
	_, err = view.WriteTo(w)
	return err
}

// view returns the slot's state, confirmed to be current, with the epoch and the last record that it includes.
func (o *slotOp) view(ctx context.Context) (View, api.Epoch, seq, error) {
	s := o.slot
	s.applier.mu.Lock()
	at := s.applier.covered()
	view, err := s.engine.states.view(s.number)
	s.applier.mu.Unlock()
	if err != nil {
		return nil, 0, 0, err
	}
	if err := o.confirm(ctx, nil); err != nil {
		return nil, 0, 0, errors.Join(err, view.Close())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return view, s.log.meta.AdoptedEpoch, at, nil
}

// Digest returns a hash of the slot's state, and the last record that the state includes. Replicas with the same state
// return the same.
func (e *Engine) Digest(number api.Slot) (at ownership.Seq, digest [32]byte, err error) {
	s := e.slots.get(number)
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	hash := sha256.New()
	if err := e.states.snapshot(number, hash); err != nil {
		return 0, digest, fmt.Errorf("cannot read slot %d: %w", number, err)
	}
	return s.applier.covered(), [32]byte(hash.Sum(nil)), nil
}
