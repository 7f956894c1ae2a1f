package perkey

import (
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keylog"
	"github.com/stead-io/stead/nodesvc/internal/hosting/keyusage"
	"github.com/stead-io/stead/nodesvc/internal/state/keylife"
)

// The restore of a slot from a backup ends the lives that the backup lacks before it changes any data, and begins those of the backup
// afterwards. So a failure leaves a key without hosts, never with those of another life. No key of the slot is created in between.

// Restores is the part that the keys' programs have in the restore of a slot from a backup.
type Restores struct {
	config    *Config
	roster    *roster
	restoring *restoring
	lives     *lives
	usage     *keyusage.Book
	logs      *keylog.Book
}

// AroundRestore calls restore, which replaces a slot by a backup. It keeps all usage, and the logs of the lives that continue.
func (r *Restores) AroundRestore(ctx context.Context, slot api.Slot, restore func() error) error {
	resume, err := r.pauseCreations(ctx, slot)
	if err != nil {
		return err
	}
	defer resume()
	before, err := keylife.InSlot(r.config.Store, slot)
	if err != nil {
		return err
	}
	continues := func(key []byte) bool {
		now, _ := keylife.Of(r.config.Store, slot, key) // as in InSlot, a key with malformed settings has no id
		return now == cmp.Or(before[string(key)], api.LifeUnnamed)
	}
	var failure error
	err = r.usage.AroundRestore(ctx, slot, nil, func() error {
		return r.logs.AroundRestore(ctx, slot, continues, func() error {
			failure = restore()
			r.stopEnded(ctx, slot, before, continues)
			return failure
		})
	})
	if api.CodeOf(failure) == api.CodeOutcomeUnknown { // the store may not show yet which lives the slot has
		return err
	}
	return cmp.Or(err, r.beginLives(ctx, slot))
}

// BeforeRestore ends the lives that the state of a backup is about to replace.
func (r *Restores) BeforeRestore(ctx context.Context, slot api.Slot, state io.Reader) error {
	present, err := keylife.InSlot(r.config.Store, slot)
	if err != nil {
		return err
	}
	saved, err := keylife.InBackup(state)
	if err != nil {
		return err
	}
	keys, err := r.config.Store.DirectoryKeys(slot)
	if err != nil {
		return err
	}
	var ends []api.LifeChange
	for _, key := range keys {
		if life := present[string(key)]; life != saved[string(key)] {
			ends = append(ends, api.LifeChange{Key: api.EncodeKey(key), Ended: cmp.Or(life, api.LifeUnnamed)})
		}
	}
	return r.config.Node.Cluster.ChangeLives(ctx, ends)
}

// beginLives gives the lives of a slot what the cluster remembers of them. It names all of them, so it also completes an earlier attempt,
// and undoes BeforeRestore if the restore has failed. A key without an id gets nothing, because that may be another owner's.
func (r *Restores) beginLives(ctx context.Context, slot api.Slot) error {
	node := r.config.Node
	var lives keylife.Lives
	err := node.ReadSlot(ctx, slot, func() (err error) {
		lives, err = keylife.InSlot(r.config.Store, slot)
		return err
	})
	if err == nil {
		var begins []api.LifeChange
		for key, life := range lives {
			begins = append(begins, api.LifeChange{Key: api.EncodeKey([]byte(key)), Begun: life})
		}
		err = node.Cluster.ChangeLives(ctx, begins)
	}
	if err != nil {
		return api.NewProblem(api.CodeOutcomeUnknown, "the slot is restored, but deleted keys may not have their hosts and limits back: %v", err)
	}
	return nil
}

// stopEnded stops the programs of the lives that a restore has ended, and forgets their last output.
func (r *Restores) stopEnded(ctx context.Context, slot api.Slot, before keylife.Lives, continues func(key []byte) bool) {
	for _, a := range r.roster.matching(inSlot(slot)) {
		if !continues(a.key) {
			a.stopFor("a restore has replaced the key")
			_ = a.awaitEnd(ctx) // it ends also without the operator
			r.logs.Forget(a.key)
		}
	}
	for name := range before {
		if key := []byte(name); !continues(key) {
			r.logs.Forget(key)
			r.lives.forget(slot, key)
			r.roster.forgive(key)
		}
	}
}

// pauseCreations has work on the keys that a slot lacks wait until resume, and ends such work that has begun.
func (r *Restores) pauseCreations(ctx context.Context, slot api.Slot) (resume func(), err error) {
	resume, err = r.restoring.begin(slot)
	if err != nil {
		return nil, err
	}
	for _, a := range r.roster.matching(inSlot(slot)) {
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
