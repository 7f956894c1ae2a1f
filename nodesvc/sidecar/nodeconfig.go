package sidecar

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// attachment is what a mode sets in the node.Config of its node. The fields are explained there.
type attachment struct {
	service   nodesvc.Service // nil: slots have no state, and no other field is set
	state     api.State
	copySlots int                         // at least
	meta      map[string]string           // besides the operator's, which takes precedence
	probe     func(context.Context) error // of the store: the node is unhealthy if it fails
	hooks     node.Hooks
}

// nodeConfig returns the configuration of the sidecar's node, which listens at an address.
func nodeConfig(env *environment, address string, a attachment) node.Config {
	config := env.config.node()
	config.Hooks = a.hooks
	config.Kind, config.Healthy = env.config.kind(), env.checker.Healthy
	config.Advertise = cmp.Or(config.Advertise, address)
	config.Logger = cmp.Or(config.Logger, env.logger)
	if a.service == nil {
		return config
	}
	config.Service, config.State = a.service, a.state
	config.CopySlots = max(config.CopySlots, a.copySlots)
	if a.meta != nil {
		maps.Copy(a.meta, config.Meta)
		config.Meta = a.meta
	}
	if a.probe != nil {
		config.Healthy = func(ctx context.Context) error { return errors.Join(env.checker.Healthy(ctx), a.probe(ctx)) }
	}
	return config
}
