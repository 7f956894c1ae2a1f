package sidecar

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// memoryMode is for one service whose state in memory is replicated (--memory-state).
type memoryMode struct {
	store      *store
	replicated *replicatedService
}

func openMemoryMode(env *environment) (mode, error) {
	store, err := openStore(env, nil, nil)
	if err != nil {
		return nil, err
	}
	return &memoryMode{store: store, replicated: newReplicatedService(env, store)}, nil
}

func (m *memoryMode) attachment() attachment { return m.store.attach(m) }

func (m *memoryMode) start(node *node.Node) (http.Handler, error) {
	m.store.changes.node = node
	if err := m.replicated.start(node, nil, nil); err != nil {
		return nil, err
	}
	return m.replicated.handler(m.replicated.internalRoutes(nil)), nil
}

func (m *memoryMode) run(ctx context.Context)     { m.replicated.run(ctx) }
func (m *memoryMode) failures() failures          { return m.replicated.failures() }
func (m *memoryMode) meters() meters              { return m.replicated.meters() }
func (m *memoryMode) abandon()                    { m.store.changes.abandon() }
func (m *memoryMode) beforeLeave(context.Context) { m.store.erasures.cancel() }
func (*memoryMode) afterLeave(context.Context)    {}

func (m *memoryMode) afterRequests(ctx context.Context, _ time.Time) error {
	m.replicated.closeGateway(ctx)
	return nil
}

func (m *memoryMode) stopService(ctx context.Context) { m.replicated.service.stop(ctx) }

func (m *memoryMode) close(isNodeClosed bool) error {
	m.replicated.closeMemory()
	if !isNodeClosed {
		return nil
	}
	return m.store.state.Close()
}

// The methods below implement outside. The service has no files.

func (m *memoryMode) aroundKeyChange(ctx context.Context, slot api.Slot, key []byte, _ bool, replace func(context.Context) error) error {
	return m.replicated.aroundKeyChange(ctx, slot, key, replace)
}

func (*memoryMode) checkKey(api.Slot, []byte) error               { return nil }
func (*memoryMode) pauseWrites(api.Slot, []byte) (resume func())  { return func() {} }
func (*memoryMode) erase(context.Context, api.Slot, []byte) error { return nil }
func (*memoryMode) purge(context.Context) error                   { return nil }
