package slotaccess

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// Update implements the method of nodesvc.Node, which has the contract.
func (a *Access) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	if problem := a.checkOwnWrite(); problem != nil {
		return nil, problem
	}
	var proposed atomic.Bool
	c := guard.RequestOf(ctx)
	recording := func() ([]byte, error) {
		if c != nil && c.IsJob && bytes.Equal(key, c.Route.Key) {
			if err := jobrunner.BeginUpdate(ctx); err != nil {
				return nil, err
			}
		}
		record, err := propose()
		proposed.Store(err == nil && record != nil)
		return record, err
	}
	var result any
	err := a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) (err error) {
		result, err = slots.Update(withReserve(ctx), slot, key, recording)
		return err
	})
	if c != nil && proposed.Load() && !NothingAppended(err) {
		c.Appended.Store(true)
	}
	return result, err
}

// UpdateParts implements the method of nodesvc.Node, which has the contract.
func (a *Access) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error {
	if problem := a.checkOwnWrite(); problem != nil {
		return problem
	}
	appended := false
	recording := func(yield func([]byte, error) bool) {
		for record, err := range records {
			appended = appended || err == nil
			if !yield(record, err) {
				return
			}
		}
	}
	err := a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) error {
		return slots.UpdateParts(withReserve(ctx), slot, key, recording)
	})
	if c := guard.RequestOf(ctx); c != nil && appended && !NothingAppended(err) {
		c.Appended.Store(true)
	}
	return err
}

// UpdateAnnex is [Access.UpdateParts] for a key that is stored in a given slot, whatever its hash. It is for a sidecar with a program for
// each key, which keeps usage and logs under reserved keys.
//
// A node that has found damage refuses the update if WouldWriteAlone is true, because another replica is to get the slot.
func (a *Access) UpdateAnnex(ctx context.Context, slot api.Slot, annex []byte, records iter.Seq2[[]byte, error]) error {
	opened, problem := a.Slots.Require()
	if problem != nil {
		return problem
	}
	if a.Slots.WouldWriteAlone(slot) && nodeslots.FindDamage(a.Slots, a.Life) != nil {
		return api.NewProblem(api.CodeDraining, "the node has found damage, and is leaving")
	}
	return opened.Engine.UpdateParts(keyops.WithRequestID(ctx), slot, annex, records)
}

// NothingAppended reports whether an error guarantees that nothing was appended: that is what makes a problem
// retryable.
func NothingAppended(err error) bool {
	var problem *api.Problem
	return errors.As(err, &problem) && problem.Retryable()
}

// Read implements the method of nodesvc.Node, which has the contract.
func (a *Access) Read(ctx context.Context, key []byte, read func() error) error {
	c := guard.RequestOf(ctx)
	local := c != nil && c.Local
	return a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) error {
		return slots.Read(ctx, slot, read, local)
	})
}

// ReadSlot is [Access.Read] for a function that looks at a whole slot, such as one that lists its keys.
func (a *Access) ReadSlot(ctx context.Context, slot api.Slot, read func() error) error {
	opened, problem := a.Slots.Require()
	view := a.Slots.View()
	switch {
	case problem != nil:
		return problem
	case view == nil:
		return endpoint.NoRing()
	case int(slot) >= view.Table.Bits.Slots():
		return api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	return opened.Engine.Read(ctx, slot, read, false)
}

// withReserve lets the updates of a request that reads or deletes go on while a disk is nearly full.
func withReserve(ctx context.Context) context.Context {
	if c := guard.RequestOf(ctx); c != nil && c.MayBorrow {
		return fulldisk.Borrowing(ctx)
	}
	return ctx
}

// UpdateAlarms changes the alarms of a key by a record. The caller has checked that alarms are usable.
func (a *Access) UpdateAlarms(ctx context.Context, key, record []byte) (result any, err error) {
	if len(key) == 0 || len(key) > api.KeyLengthMax {
		return nil, api.NewProblem(api.CodeBadKey, "a key has 1 to %d bytes, not %d", api.KeyLengthMax, len(key))
	}
	err = a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) (err error) {
		result, err = slots.UpdateAlarms(ctx, slot, record)
		return err
	})
	if c := guard.RequestOf(ctx); c != nil && !NothingAppended(err) {
		c.Appended.Store(true)
	}
	return result, err
}
