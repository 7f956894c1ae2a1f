// Package slotaccess carries out a service's updates and reads, and holds slots on the node for work that lasts longer than a request.
package slotaccess

import (
	"bytes"
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Access lets a service change, read and hold the slots that the node serves.
type Access struct {
	Slots        *nodeslots.Slots
	Life         *lifecycle.Lifecycle
	Restrictions *limits.Restrictions
	IsSidecar    bool // see checkOwnWrite
}

// withEngine passes the engine and the slot of a key to call. While that slot is being handed over to this node, the
// caller counts as a parked request.
func (a *Access) withEngine(ctx context.Context, key []byte, call func(nodeslots.Engine, api.Slot) error) error {
	opened, problem := a.Slots.Require()
	if problem != nil {
		return problem
	}
	slot, foreign, problem := a.slotOf(ctx, key)
	if problem != nil {
		return problem
	}
	if opened.Engine.SlotStatus(slot).State == replication.ServingSoon && !opened.Engine.Holds(ctx, slot) {
		leave, ok := a.Slots.Parking.Enter(nodeslots.ParkedCostMin)
		if !ok {
			return nodeslots.TooManyParked()
		}
		defer leave()
	}
	err := call(opened.Engine, slot)
	if foreign && api.CodeOf(err) == api.CodeNotOwner {
		return api.NewProblem(api.CodeSlotMoving, "the request also needs a key of slot %d, which this node does not serve", slot)
	}
	return err
}

// slotOf returns the slot of a key. foreign is true if ctx belongs to a request for a key in another slot.
func (a *Access) slotOf(ctx context.Context, key []byte) (slot api.Slot, foreign bool, problem *api.Problem) {
	c := guard.RequestOf(ctx)
	if c != nil && c.Route.Key != nil && bytes.Equal(key, c.Route.Key) {
		return c.Route.Slot, false, nil
	}
	view := a.Slots.View()
	if view == nil {
		return 0, false, endpoint.NoRing()
	}
	if problem := limits.CheckGroup(view.Settings.Groups, key); problem != nil {
		return 0, false, problem
	}
	slot = view.Slot(key)
	return slot, c != nil && c.Route.Key != nil && slot != c.Route.Slot, nil
}

// checkOwnWrite refuses what a service writes by itself while the cluster is being rebuilt: the archive's state would replace it. A
// sidecar writes its service's changes before that, and sets them aside.
func (a *Access) checkOwnWrite() *api.Problem {
	if a.IsSidecar {
		return nil
	}
	return a.Restrictions.CheckRebuilding()
}
