package sidecar

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// stagedInterval is the time between two looks for the pages of copies that were broken off.
const stagedInterval = 5 * time.Second

// keyChanges brings the service's files, memory and programs in line when the node copies to a key, or deletes one.
type keyChanges struct {
	node  *node.Node // set when it is open
	state *keystate.Store
	owner keyOwner
	swept sync.Map // for each api.Slot, the api.Epoch in which it was found without staged pages

	patient context.Context // ends when the sidecar has no time left to stop
	abandon context.CancelFunc
}

// keyOwner has the service's copy of keys.
type keyOwner interface {
	// checkKey returns an error if the service cannot have a key.
	checkKey(slot api.Slot, key []byte) error
	// aroundKeyChange calls replace while it holds the slot and no request uses the key. Then it brings the service's copy in line.
	aroundKeyChange(ctx context.Context, slot api.Slot, key []byte, isDeletion bool, replace func(held context.Context) error) error
	// pauseWrites lets a copy see all or nothing of each request.
	pauseWrites(slot api.Slot, key []byte) (resume func())
}

func newKeyChanges(state *keystate.Store, owner keyOwner) *keyChanges {
	c := &keyChanges{state: state, owner: owner}
	c.patient, c.abandon = context.WithCancel(context.Background())
	state.WritesPausedBy(owner.pauseWrites)
	state.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil { // the slot was restored or dropped
			c.swept.Delete(name.Slot)
		}
	})
	return c
}

// around implements node.Hooks.AroundKeyChange.
func (c *keyChanges) around(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error {
	view := c.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "")
	}
	slot := view.Slot(key)
	if err := c.owner.checkKey(slot, key); err != nil && !isDeletion {
		return err
	}
	replace := func(held context.Context) error {
		err := change(held)
		if err != nil {
			c.awaitOutcome(held, key)
			c.swept.Delete(slot)
		}
		return err
	}
	return c.owner.aroundKeyChange(ctx, slot, key, isDeletion, replace)
}

// awaitOutcome returns when no record of the key is on its way, or the sidecar stops: the key stays locked until then. A write of the
// service would otherwise be made to the former state, and be applied to the new one.
func (c *keyChanges) awaitOutcome(held context.Context, key []byte) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(held))
	defer cancel()
	defer context.AfterFunc(c.patient, cancel)()
	_ = c.node.UpdateParts(ctx, key, func(func([]byte, error) bool) {}) // it has had the lock also if the slot has gone
}

// sweep deletes the staged pages of copies that were broken off. It looks at a slot when the node begins to serve it, and after a copy
// has failed.
func (c *keyChanges) sweep(ctx context.Context) {
	node := c.node
	tick := pace.NewTicker(stagedInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for _, info := range node.Slots() {
			if swept, _ := c.swept.Load(info.Slot); swept != info.Epoch && ctx.Err() == nil {
				if c.swept.Store(info.Slot, info.Epoch); c.sweepSlot(ctx, info.Slot) != nil {
					c.swept.Delete(info.Slot)
				}
			}
		}
	}
}

// sweepSlot leaves a copy in progress alone, since that has its key locked.
func (c *keyChanges) sweepSlot(ctx context.Context, slot api.Slot) error {
	ctx, cancel := context.WithTimeout(fulldisk.Freeing(ctx), stagedInterval)
	defer cancel()
	keys, err := c.state.StagedKeys(slot)
	for _, key := range keys {
		_, discardErr := c.node.Update(ctx, key, func() ([]byte, error) { return keystate.DiscardRecord(key), nil })
		err = errors.Join(err, discardErr)
	}
	return err
}
