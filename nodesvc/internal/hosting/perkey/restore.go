package perkey

import (
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keylife"
)

// The restore of a slot from a backup ends the lives that the backup lacks before it changes any data, and begins those of the backup
// afterwards. So a failure leaves a key without hosts, never with those of another life. No key of the slot is created in between.

// AroundRestore calls restore, which replaces a slot by a backup. It keeps all usage, and the logs of the lives that continue.
func (k *Keeper) AroundRestore(ctx context.Context, slot api.Slot, restore func() error) error {
	resume, err := k.pauseCreations(ctx, slot)
	if err != nil {
		return err
	}
	defer resume()
	before, err := keylife.InSlot(k.config.Store, slot)
	if err != nil {
		return err
	}
	continues := func(key []byte) bool {
		now, _ := keylife.Of(k.config.Store, slot, key) // as in InSlot, a key with malformed settings has no id
		return now == cmp.Or(before[string(key)], api.LifeUnnamed)
	}
	var failure error
	err = k.Usage.AroundRestore(ctx, slot, nil, func() error {
		return k.Logs.AroundRestore(ctx, slot, continues, func() error {
			failure = restore()
			k.stopEnded(ctx, slot, before, continues)
			return failure
		})
	})
	if api.CodeOf(failure) == api.CodeOutcomeUnknown { // the store may not show yet which lives the slot has
		return err
	}
	return cmp.Or(err, k.beginLives(ctx, slot))
}

// BeforeRestore ends the lives that the state of a backup is about to replace.
func (k *Keeper) BeforeRestore(ctx context.Context, slot api.Slot, state io.Reader) error {
	if k.config.Node.Level() < api.EveryLifeLevel {
		return nil
	}
	present, err := keylife.InSlot(k.config.Store, slot)
	if err != nil {
		return err
	}
	saved, err := keylife.InBackup(state)
	if err != nil {
		return err
	}
	keys, err := k.config.Store.DirectoryKeys(slot)
	if err != nil {
		return err
	}
	var ends []api.LifeChange
	for _, key := range keys {
		if life := present[string(key)]; life != saved[string(key)] {
			ends = append(ends, api.LifeChange{Key: api.EncodeKey(key), Ended: cmp.Or(life, api.LifeUnnamed)})
		}
	}
	return k.config.Node.ChangeLives(ctx, ends)
}

// beginLives gives the lives of a slot what the cluster remembers of them. It names all of them, so it also completes an earlier attempt,
// and undoes BeforeRestore if the restore has failed. A key without an id gets nothing, because that may be another owner's.
func (k *Keeper) beginLives(ctx context.Context, slot api.Slot) error {
	node := k.config.Node
	if node.Level() < api.EveryLifeLevel {
		return nil
	}
	var lives keylife.Lives
	err := node.ReadSlot(ctx, slot, func() (err error) {
		lives, err = keylife.InSlot(k.config.Store, slot)
		return err
	})
	if err == nil {
		var begins []api.LifeChange
		for key, life := range lives {
			begins = append(begins, api.LifeChange{Key: api.EncodeKey([]byte(key)), Begun: life})
		}
		err = node.ChangeLives(ctx, begins)
	}
	if err != nil {
		return api.NewProblem(api.CodeOutcomeUnknown, "the slot is restored, but deleted keys may not have their hosts and limits back: %v", err)
	}
	return nil
}

// stopEnded stops the programs of the lives that a restore has ended, and forgets their last output.
func (k *Keeper) stopEnded(ctx context.Context, slot api.Slot, before keylife.Lives, continues func(key []byte) bool) {
	for _, a := range k.roster.matching(inSlot(slot)) {
		if !continues(a.key) {
			a.stopFor("a restore has replaced the key")
			_ = a.awaitEnd(ctx) // it ends also without the operator
			k.Logs.Forget(a.key)
		}
	}
	for name := range before {
		if key := []byte(name); !continues(key) {
			k.Logs.Forget(key)
			k.forgetLife(slot, key)
			k.roster.forgive(key)
		}
	}
}

// pauseCreations has work on the keys that a slot lacks wait until resume, and ends such work that has begun.
func (k *Keeper) pauseCreations(ctx context.Context, slot api.Slot) (resume func(), err error) {
	resume, err = k.restoring.begin(slot)
	if err != nil {
		return nil, err
	}
	for _, a := range k.roster.matching(inSlot(slot)) {
		if a.exists() {
			continue
		}
		a.stop()
		if err := a.awaitEnd(ctx); err != nil {
			resume()
			return nil, err
		}
	}
	return resume, nil
}

// awaitRestore returns when the activation cannot create its key during a restore of its slot.
func (a *activation) awaitRestore() error {
	ended := a.keeper.restoring.endOf(a.slot)
	if ended == nil || a.exists() {
		return nil
	}
	select {
	case <-ended:
		return nil
	case <-a.stopping.Done():
		return api.NewProblem(api.CodeSlotMoving, "the key's slot is being restored; nothing was changed")
	}
}

func (a *activation) exists() bool {
	version, _ := a.config.Store.DirectoryVersion(a.slot, a.key) // after an error, the store has failed
	return version > 0
}

func (a *activation) awaitEnd(ctx context.Context) error {
	select {
	case <-a.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func inSlot(slot api.Slot) func(*activation) bool {
	return func(a *activation) bool { return a.slot == slot }
}

// restoring has the slots that are being restored from a backup. An activation asks after it has entered the roster, and a restore
// searches the roster after its begin, so at least one finds the other.
type restoring struct {
	mu   sync.Mutex
	ends map[api.Slot]chan struct{} // each is closed when its restore has ended
}

func (r *restoring) begin(slot api.Slot) (end func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ends[slot] != nil {
		return nil, api.NewProblem(api.CodeConflict, "slot %d is being restored already", slot)
	}
	ended := make(chan struct{})
	r.ends[slot] = ended
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.ends, slot)
		close(ended)
	}, nil
}

// endOf returns nil unless a slot is being restored.
func (r *restoring) endOf(slot api.Slot) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ends[slot]
}
