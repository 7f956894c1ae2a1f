package sidecar

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// stagedInterval is the time between two looks for the pages of copies that were broken off.
const stagedInterval = 5 * time.Second

// keyChanges brings the service's files, memory and programs in line when the node copies to a key, or deletes one.
type keyChanges struct {
	sidecar *Sidecar
	swept   sync.Map // for each api.Slot, the api.Epoch in which it was found without staged pages

	patient context.Context // ends when the sidecar has no time left to stop
	abandon context.CancelFunc
}

func newKeyChanges(s *Sidecar) *keyChanges {
	c := &keyChanges{sidecar: s}
	c.patient, c.abandon = context.WithCancel(context.Background())
	s.state.WritesPausedBy(c.pauseWrites)
	s.state.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil { // the slot was restored or dropped
			c.swept.Delete(name.Slot)
		}
	})
	return c
}

// keyHolder keeps some of the state of keys outside of the store.
type keyHolder interface {
	AroundKeyChange(held context.Context, slot api.Slot, key []byte, replace func() error) error
}

// around implements node.Hooks.AroundKeyChange.
func (c *keyChanges) around(ctx context.Context, key []byte, isDeletion bool, change func(held context.Context) error) error {
	s, view := c.sidecar, c.sidecar.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "")
	}
	slot := view.Slot(key)
	if err := c.checkKey(slot, key); err != nil && !isDeletion {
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
	if s.programs != nil {
		return s.programs.AroundKeyChange(ctx, key, isDeletion, replace)
	}
	end, err := s.gate.Exclude(ctx, slot, key)
	if err != nil {
		return err
	}
	defer end()
	if holdErr := s.node.HoldSlot(ctx, key, func(held context.Context) { err = aroundAll(held, c.holders(), slot, key, replace) }); holdErr != nil {
		return holdErr
	}
	return err
}

func (c *keyChanges) checkKey(slot api.Slot, key []byte) (err error) {
	s := c.sidecar
	if s.programs != nil {
		return s.programs.CheckKey(key)
	}
	if s.databases != nil {
		err = s.databases.CheckKey(slot, key)
	}
	if s.files != nil && err == nil {
		err = s.files.CheckKey(key)
	}
	return err
}

// holders returns the databases first: to replicate them, they need the turn of the files.
func (c *keyChanges) holders() (holders []keyHolder) {
	s := c.sidecar
	if s.databases != nil {
		holders = append(holders, s.databases)
	}
	if s.files != nil {
		holders = append(holders, s.files)
	}
	if s.memory != nil {
		holders = append(holders, s.memory)
	}
	return holders
}

func aroundAll(held context.Context, holders []keyHolder, slot api.Slot, key []byte, replace func(context.Context) error) error {
	if len(holders) == 0 {
		return replace(held)
	}
	return holders[0].AroundKeyChange(held, slot, key, func() error { return aroundAll(held, holders[1:], slot, key, replace) })
}

// awaitOutcome returns when no record of the key is on its way, or the sidecar stops: the key stays locked until then. A write of the
// service would otherwise be made to the former state, and be applied to the new one.
func (c *keyChanges) awaitOutcome(held context.Context, key []byte) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(held))
	defer cancel()
	defer context.AfterFunc(c.patient, cancel)()
	_ = c.sidecar.node.UpdateParts(ctx, key, func(func([]byte, error) bool) {}) // it has had the lock also if the slot has gone
}

// pauseWrites lets a copy see all or nothing of each request. A key's parts are replicated one after another, and the response for another
// key may have a request's first commit replicated before its second.
func (c *keyChanges) pauseWrites(slot api.Slot, key []byte) (resume func()) {
	s := c.sidecar
	if s.databases == nil {
		return func() {}
	}
	return s.gate.Pause(slot, key)
}

// sweep deletes the staged pages of copies that were broken off. It looks at a slot when the node begins to serve it, and after a copy
// has failed.
func (c *keyChanges) sweep(ctx context.Context) {
	node := c.sidecar.node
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
	keys, err := c.sidecar.state.StagedKeys(slot)
	for _, key := range keys {
		_, discardErr := c.sidecar.node.Update(ctx, key, func() ([]byte, error) { return keystate.DiscardRecord(key), nil })
		err = errors.Join(err, discardErr)
	}
	return err
}
