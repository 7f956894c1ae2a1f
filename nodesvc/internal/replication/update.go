package replication

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

// RecordSizeMax is the largest record, in bytes.
const RecordSizeMax = 16<<20 + 64<<10

// Kinds of records. They are in logs: never renumber them.
const (
	recordService uint8 = 0 // the service's
	recordRestore uint8 = 1 // a piece of a state to be restored, see restore.go
	recordAlarms  uint8 = 2 // of Alarms
	// recordEnveloped wraps one of the others, see envelope.go.
	recordEnveloped uint8 = 3
)

// pendingUpdate is an update whose record is in the log and not applied. primary.updateCommit commits the record once the
// replicas have it. The applier then applies it, and resolves the update.
type pendingUpdate struct {
	seq    seq
	result any
	err    error
	once   sync.Once
	done   chan struct{} // closed when result and err are set
	free   func()        // ends the operation and unlocks its key
	// tooFew is not nil if the record was committed by fewer replicas than writes need. The slot's lock guards it.
	tooFew error
}

func (u *pendingUpdate) resolve(result any, err error) {
	u.once.Do(func() {
		u.result, u.err = result, err
		u.free() // first, so that a caller that has its result finds the key unlocked
		close(u.done)
	})
}

// Update changes the state of a slot. It locks the key and calls makeRecord, which makes a record of the change from the state
// as it is now. It returns what Service.Apply returned, once the record is on the disks of the whole in-sync set and applied
// here. If makeRecord returns no record, or an error, nothing is changed, and Update returns after the state that makeRecord
// has read is confirmed to be current, as Read does.
//
// Other errors are *api.Problem. With the codes draining, not_owner, slot_moving, not_confirmed, too_few_in_sync and
// storage_full nothing was changed; with outcome_unknown the change may still be made. The key stays locked until the
// outcome is known, even if ctx ends before.
func (e *Engine) Update(ctx context.Context, number api.Slot, key []byte, makeRecord func() ([]byte, error)) (any, error) {
	defer e.countLatency(time.Now())
	s := e.slots.get(number)
	unlock, err := s.keys.Lock(ctx, string(key))
	if err != nil {
		return nil, api.NewProblem(api.CodeSlotMoving, "another request of the key has not ended")
	}
	op, err := s.beginOp(ctx)
	if err != nil {
		unlock()
		return nil, err
	}
	free := func() { op.end(); unlock() }
	record, err := callUnlocking(makeRecord, free)
	if err != nil || record == nil {
		defer free()
		return nil, op.confirm(ctx, err)
	}
	update, err := op.append(ctx, change{kind: recordService, key: key, record: record}, free)
	if err != nil {
		free()
		return nil, err
	}
	select {
	case <-update.done:
		e.count.updates.Add(1)
		return update.result, update.err
	case <-ctx.Done():
		return nil, outcomeUnknown()
	}
}

// callUnlocking calls makeRecord, and free if that panics: a caller that recovers must not find the key locked.
func callUnlocking(makeRecord func() ([]byte, error), free func()) (record []byte, err error) {
	returned := false
	defer func() {
		if !returned {
			free()
		}
	}()
	record, err = makeRecord()
	returned = true
	return record, err
}

// append appends a record to the log. free is called when its outcome is known, unless append fails.
func (o *slotOp) append(ctx context.Context, c change, free func()) (*pendingUpdate, error) {
	if len(c.record) > RecordSizeMax {
		return nil, api.NewProblem(api.CodeTooLarge, "a record is at most %d bytes", RecordSizeMax)
	}
	kind, record, err := o.slot.engine.archiving.enclose(ctx, o.slot.number, c)
	if err != nil {
		return nil, err
	}
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	o.awaitRejoin(ctx)
	if err := o.admit(ctx, len(record)); err != nil {
		return nil, err
	}
	p := o.primary
	update := &pendingUpdate{seq: p.log.last + 1, done: make(chan struct{}), free: free}
	p.waiting = append(p.waiting, update)
	if kind == recordEnveloped {
		stamp(record, time.Now()) // with the slot locked, so that times are in the order of the log
	}
	p.appendRecord(kind, record)
	for _, r := range p.replicas {
		if !r.started && p.engine.cluster.hasLeft(r.replica.Node) {
			p.engine.reconciles.add(o.slot) // the slot goes on without it
		}
	}
	return update, nil
}

func outcomeUnknown() *api.Problem {
	return api.NewProblem(api.CodeOutcomeUnknown, "the write was begun; whether it took effect is not known")
}

// notOwner is the error for a slot that another store serves.
func (s *slot) notOwner() error {
	return api.NewProblem(api.CodeNotOwner, "node %s does not hold slot %d", s.engine.options.Self.Node, s.number)
}
