package replication

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// partsInFlight is how many records of one change may be on their way to the replicas.
const partsInFlight = 8

// UpdateParts changes the state of a slot by several records, for changes that are too large for one. It locks the key, appends the
// records in order, and returns once all of them are applied. Further records are taken while earlier ones are being replicated.
//
// Whatever ends it early, the records that were appended before are applied. So the service must not let them take effect without the
// last one. Errors are those of Update, of records, and of Service.Apply.
func (e *Engine) UpdateParts(ctx context.Context, number api.Slot, key []byte, records iter.Seq2[[]byte, error]) error {
	defer e.countLatency(time.Now())
	s := e.slots.get(number)
	unlock, err := s.keys.Lock(ctx, string(key))
	if err != nil {
		return api.NewProblem(api.CodeSlotMoving, "another request of the key has not ended")
	}
	op, err := s.beginOp(ctx)
	if err != nil {
		unlock()
		return err
	}
	u := &partedUpdate{op: op, key: key, unlock: unlock}
	u.users.Store(1)
	defer u.free()
	for record, err := range records {
		if err == nil {
			err = u.append(ctx, record)
		}
		if err != nil {
			return err
		}
	}
	return u.await(ctx, 0)
}

// partedUpdate is a change that is made by several records.
type partedUpdate struct {
	op       *slotOp
	key      []byte
	hasBegun bool // a record was appended
	unlock   func()
	users    atomic.Int64     // the caller, and records whose outcome is not known
	pending  []*pendingUpdate // records for which the caller has not waited
}

// free unlocks the key once the outcome of all records is known.
func (u *partedUpdate) free() {
	if u.users.Add(-1) == 0 {
		u.op.end()
		u.unlock()
	}
}

// append appends a record, once few enough are in flight.
func (u *partedUpdate) append(ctx context.Context, record []byte) error {
	if err := u.await(ctx, partsInFlight-1); err != nil {
		return err
	}
	u.users.Add(1)
	update, err := u.op.append(ctx, change{kind: recordService, key: u.key, record: record, continues: u.hasBegun}, u.free)
	if err != nil {
		u.free()
		return err
	}
	u.pending, u.hasBegun = append(u.pending, update), true
	return nil
}

// await waits until at most left records are in flight.
func (u *partedUpdate) await(ctx context.Context, left int) error {
	for len(u.pending) > left {
		update := u.pending[0]
		select {
		case <-update.done:
		case <-ctx.Done():
			return outcomeUnknown()
		}
		if update.err != nil {
			return update.err
		}
		u.op.slot.engine.count.updates.Add(1)
		u.pending = u.pending[1:]
	}
	return nil
}
