package nodesvc

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Update changes the state of a key.
//
// It locks the key and calls propose, which looks at the state and returns a record of the change. Update returns
// when the record is on the disks of all in-sync replicas and has been applied on this node; the result is that of
// Service.Apply. Because the key is locked, a compare-and-set is an if in propose.
//
// If propose returns a nil record or an error, nothing changes. Update then returns that error, once it is certain
// that the state which propose saw was current.
//
// Any other failure is returned as an *api.Problem; WriteError turns it into a response. If the problem is retryable,
// nothing was appended to the log. After outcome_unknown, the record may or may not be applied later. When ctx ends
// Update returns, but a record that is already being replicated is still applied, and the key stays locked until
// then.
//
// propose must not call Update. It may be called again if the slot moves to another node and back.
func (n *Node) Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	if problem := n.checkOwnWrite(); problem != nil {
		return nil, problem
	}
	var proposed atomic.Bool
	c := requestContextFrom(ctx)
	recording := func() ([]byte, error) {
		if c != nil && c.isJob && bytes.Equal(key, c.route.Key) {
			if err := jobrunner.BeginUpdate(ctx); err != nil {
				return nil, err
			}
		}
		record, err := propose()
		proposed.Store(err == nil && record != nil)
		return record, err
	}
	var result any
	err := n.slots.withEngine(ctx, key, func(slots engine, slot api.Slot) (err error) {
		result, err = slots.Update(withReserve(ctx), slot, key, recording)
		return err
	})
	if c != nil && proposed.Load() && !nothingAppended(err) {
		c.appended.Store(true)
	}
	return result, err
}

// UpdateParts changes the state of a key by several records, for a change that is larger than a record can be (16 MiB). It locks the
// key and takes the records one after another, while earlier ones are being replicated. It returns when all are applied, or with the
// first error: one of records, of Service.Apply, or an *api.Problem as for Update. The records before the error are applied. So the
// service puts them aside, and lets them take effect with the last one.
func (n *Node) UpdateParts(ctx context.Context, key []byte, records iter.Seq2[[]byte, error]) error {
	if problem := n.checkOwnWrite(); problem != nil {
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
	err := n.slots.withEngine(ctx, key, func(slots engine, slot api.Slot) error {
		return slots.UpdateParts(withReserve(ctx), slot, key, recording)
	})
	if c := requestContextFrom(ctx); c != nil && appended && !nothingAppended(err) {
		c.appended.Store(true)
	}
	return err
}

// UpdateAnnex is [Node.UpdateParts] for a key that is stored in a given slot, whatever its hash. It is for a sidecar with a program for
// each key, which keeps usage and logs under reserved keys.
//
// A node that has found damage refuses the update if [Node.WouldWriteAlone] is true, because another replica is to get the slot.
func (n *Node) UpdateAnnex(ctx context.Context, slot api.Slot, annex []byte, records iter.Seq2[[]byte, error]) error {
	opened, problem := n.slots.require()
	if problem != nil {
		return problem
	}
	if n.WouldWriteAlone(slot) && findDamage(n.slots, n.life) != nil {
		return api.NewProblem(api.CodeDraining, "the node has found damage, and is leaving")
	}
	return opened.engine.UpdateParts(keyops.WithRequestID(ctx), slot, annex, records)
}

// WouldWriteAlone reports whether the other replicas of a slot are away, and its next record would be the first that only this node has.
// After that record, damage to this node's disk makes the slot wait for an operator. So a write that can wait should do so.
func (n *Node) WouldWriteAlone(slot api.Slot) bool {
	opened := n.slots.replicated()
	return opened != nil && opened.engine.WouldWriteAlone(slot)
}

// nothingAppended reports whether an error guarantees that nothing was appended: that is what makes a problem
// retryable.
func nothingAppended(err error) bool {
	var problem *api.Problem
	return errors.As(err, &problem) && problem.Retryable()
}

// Read calls read, which looks at the state of a key, and then waits until all in-sync replicas have confirmed that
// this node is still the primary. What read saw was therefore current at some moment since the call. Do not pass any
// of it on before Read has returned without an error.
//
// Requests with the header Stead-Read: local do not wait for the confirmation, and may see an outdated state.
func (n *Node) Read(ctx context.Context, key []byte, read func() error) error {
	return n.slots.read(ctx, key, read)
}

// ReadSlot is [Node.Read] for a function that looks at a whole slot, such as one that lists its keys.
func (n *Node) ReadSlot(ctx context.Context, slot api.Slot, read func() error) error {
	opened, problem := n.slots.require()
	view := n.slots.view()
	switch {
	case problem != nil:
		return problem
	case view == nil:
		return endpoint.NoRing()
	case int(slot) >= view.Table.Bits.Slots():
		return api.NewProblem(api.CodeInvalid, "slots are numbered from 0 to %d", view.Table.Bits.Slots()-1).InField("slot")
	}
	return opened.engine.Read(ctx, slot, read, false)
}

// Epoch returns the slot's epoch, and whether this node serves the slot. The epoch is a fencing token for external
// systems: no other node serves the slot in this epoch or a lower one.
func (n *Node) Epoch(slot api.Slot) (epoch api.Epoch, serves bool) {
	status := n.slots.status(slot)
	return status.Epoch, status.State == replication.Serving
}
