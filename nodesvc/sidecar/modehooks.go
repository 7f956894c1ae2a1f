package sidecar

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/hooks"
	"github.com/stead-io/stead/nodesvc/internal/state/rooms"
)

// hooksMode is for a cluster of state hooks: slots are handed over, and nothing is replicated. The service either exports and imports
// its slots (--hooks), or they move without state when they are idle (--move-when-idle).
type hooksMode struct {
	noReplicas
	env      *environment
	attached attachment
	keepers  gate.Config // gets hooks.Keeper when the node is open
	service  *service
	gateway  gateway
}

func openHooksMode(env *environment) (mode, error) {
	slots, err := hooks.Open(hooks.Config{
		Host: env.forwarder.Host(), Transport: env.forwarder, DataDir: env.config.Node.DataDir, PauseMax: env.config.MovePauseMax,
		Healthy: env.checker.Passed(), Closing: env.stopping, Dial: env.forwarder.Dial, AssumeEmpty: env.config.AssumeEmpty,
	})
	if err != nil {
		return nil, err
	}
	return &hooksMode{
		env: env, service: newService(env),
		attached: attachment{
			service: slots, state: api.StateHooks,
			hooks: node.Hooks{OldData: membership.OldData{HeldSlots: slots.HeldSlots}, SlotWatcher: slots},
		},
		keepers: gate.Config{MoveGrace: env.config.MoveGrace},
	}, nil
}

func newRoomsMode(env *environment) *hooksMode {
	slots := rooms.New(env.config.MoveWhenIdle, env.config.MoveWaitMax)
	return &hooksMode{
		env: env, service: newService(env),
		attached: attachment{service: slots, state: api.StateHooks, copySlots: rooms.CopySlots},
		keepers:  gate.Config{Keepers: []gate.Keeper{slots}}, // no MoveGrace: its notice would close a socket that opens just then
	}
}

func (m *hooksMode) attachment() attachment { return m.attached }

func (m *hooksMode) start(node *node.Node) (http.Handler, error) {
	listener, err := localport.Listen(m.env.config.StateListen)
	if err != nil {
		return nil, err
	}
	m.keepers.Keepers = append(m.keepers.Keepers, hooks.Keeper{Node: node})
	m.gateway = openGateway(m.env, node, m.keepers, listener, localport.Config{})
	if err := m.service.start(node, m.gateway.local.Environment()); err != nil {
		return nil, errors.Join(err, m.gateway.local.Close())
	}
	router := router{m.env, node}
	plain, guarded := m.gateway.handlers(router)
	return router.withInternal(node.API.Handler(), router.withProbes(plain, guarded)), nil
}

func (m *hooksMode) run(ctx context.Context) { m.service.run(ctx) }
func (m *hooksMode) failures() failures      { return m.service.failures() }
func (*hooksMode) meters() meters            { return meters{} }

func (m *hooksMode) afterRequests(ctx context.Context, _ time.Time) error {
	m.gateway.closeGate(ctx)
	_ = m.gateway.local.Close()
	return nil
}

func (m *hooksMode) stopService(ctx context.Context) { m.service.stop(ctx) }
