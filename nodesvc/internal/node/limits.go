package node

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// newLimits creates the parts that know and enforce the limits of keys.
func (n *Node) newLimits() {
	var sizeOf func(api.Slot, []byte) (int64, error)
	if service, isKeyed := n.config.Service.(nodeslots.Keyed); isKeyed {
		sizeOf = func(slot api.Slot, key []byte) (int64, error) {
			state, err := service.Key(slot, key)
			return state.Bytes, err
		}
	}
	n.Restrictions = limits.NewRestrictions()
	n.Restrictions.HasAnnexes = n.config.Programs != nil
	n.Limiter = limits.NewLimiter(n.Restrictions, sizeOf)
	n.limits = &limits.Source{ID: n.config.ID, Control: n.control, Restrictions: n.Restrictions, Logger: n.logger}
	if n.config.savesRings() {
		n.limits.Path = n.dir.File(datadir.LimitsName)
	}
}

// enforcement returns what a heartbeat says about the limits.
func (c Config) enforcement() api.Enforcement {
	switch _, isKeyed := c.Service.(nodeslots.Keyed); {
	case !isKeyed:
		return api.EnforcesRequests
	case c.kind().RunsPrograms():
		return api.EnforcesPrograms
	}
	return api.EnforcesAll
}

// FetchPrograms returns when a node that has not registered yet has its View and its Programs. It fails only if ctx ends.
func (n *Node) FetchPrograms(ctx context.Context) error {
	select {
	case <-n.rings.Arrived:
		return n.limits.Await(ctx, n.View())
	case <-ctx.Done():
		return ctx.Err()
	}
}
