package sidecar

import (
	"context"
	"errors"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/state/memorystate"
	"github.com/stead-io/stead/nodesvc/internal/state/stateroutes"
)

// replicatedService is one service behind a gate whose keepers replicate its state. It owns the service, the gateway, and the keeper of
// memory, which a service may have with or without databases.
type replicatedService struct {
	env     *environment
	store   *store
	node    *node.Node
	service *service
	gateway gateway
	memory  *memorystate.States // nil: the service keeps nothing in memory that is replicated
	holders []keyHolder
}

func newReplicatedService(env *environment, store *store) *replicatedService {
	return &replicatedService{env: env, store: store, service: newService(env)}
}

// start opens the gateway with the keepers and holders of the service's files, and starts the service. Memory comes last: its number in
// Stead-State replaces that of the databases, and its state is stored only if they are replicated.
func (s *replicatedService) start(node *node.Node, keepers []gate.Keeper, holders []keyHolder) error {
	s.node, s.holders = node, holders
	var local localport.Config
	if s.env.config.MemoryState {
		s.openMemory()
		keepers, s.holders = append(keepers, s.memory), append(holders, s.memory)
		local.State, s.service.onEnd = s.memory.Local(), s.memory.ServiceEnded
	}
	listener, err := localport.Listen(s.env.config.StateListen)
	if err != nil {
		return err
	}
	s.gateway = openGateway(s.env, node, gate.Config{Keepers: keepers, MoveGrace: s.env.config.MoveGrace}, listener, local)
	if err := s.service.start(node, s.gateway.local.Environment()); err != nil {
		return errors.Join(err, s.gateway.local.Close())
	}
	return nil
}

func (s *replicatedService) openMemory() {
	config := memorystate.OpenConfig{Node: s.node, Store: s.store.state, HasDatabases: s.env.config.SQLite != "", Logger: s.env.logger}
	if s.env.config.WarmReplicas {
		config.Warm = memorystate.WarmService(s.env.forwarder.Host(), s.env.forwarder, s.env.logger)
	}
	s.memory = memorystate.Open(config)
}

// internalRoutes returns the node's own paths, and the one that describes a key. databases is nil if the service has none.
func (s *replicatedService) internalRoutes(databases *dbpath.Pattern) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/", s.node.API.Handler())
	responder := stateroutes.Responder{Node: s.node, Logger: s.env.logger}
	stateroutes.Details{Responder: responder, Store: s.store.state, Pattern: databases}.AddRoutes(mux)
	return mux
}

// handler returns the handler for the sidecar's port. When the command has ended, other nodes have the state. The node then hands over
// its slots, and requests wait for that.
func (s *replicatedService) handler(internal http.Handler) http.Handler {
	s.env.forwarder.Ends = s.service.endsNow
	router := router{s.env, s.node}
	plain, guarded := s.gateway.handlers(router)
	leaving := s.node.Guard(http.HandlerFunc(s.awaitHandover))
	return router.withInternal(internal, router.withProbes(plain, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.service.hasEnded() {
			leaving.ServeHTTP(w, r)
			return
		}
		guarded.ServeHTTP(w, r)
	})))
}

// awaitHandover has a request wait until its slot is on another node, and redirects it there.
func (s *replicatedService) awaitHandover(w http.ResponseWriter, r *http.Request) {
	route, _ := nodesvc.RouteOf(r.Context())
	nodesvc.WriteError(w, r, awaitMove(r.Context(), s.node, route.Key, api.NewProblem(api.CodeServiceUnhealthy, "%v", s.service.command.Exit())))
}

// awaitMove waits until the slot of a key is on another node, and returns the error that redirects a request there. It returns
// otherwise if there is no key, or if no other node can take the slot before this one stops.
func awaitMove(ctx context.Context, node *node.Node, key []byte, otherwise error) error {
	if key == nil {
		return otherwise
	}
	if err := node.HoldSlot(ctx, key, func(held context.Context) { <-held.Done() }); err != nil {
		return err
	}
	return node.Read(ctx, key, func() error { return otherwise }) // the slot is about to move, and Read returns when it has moved
}

func (s *replicatedService) run(ctx context.Context) {
	s.service.run(ctx)
	s.store.run(ctx, &s.env.running)
}

func (s *replicatedService) failures() failures { return s.store.withFailure(s.service.failures()) }

func (s *replicatedService) meters() meters {
	if s.memory == nil {
		return meters{}
	}
	return meters{memory: s.memory.Stats}
}

// aroundKeyChange is for keyOwner.
func (s *replicatedService) aroundKeyChange(ctx context.Context, slot api.Slot, key []byte, replace func(context.Context) error) error {
	end, err := s.gateway.gate.Exclude(ctx, slot, key)
	if err != nil {
		return err
	}
	defer end()
	holdErr := s.node.HoldSlot(ctx, key, func(held context.Context) { err = aroundAll(held, s.holders, slot, key, replace) })
	if holdErr != nil {
		return holdErr
	}
	return err
}

// keyHolder keeps some of the state of keys outside of the store.
type keyHolder interface {
	AroundKeyChange(held context.Context, slot api.Slot, key []byte, replace func() error) error
}

func aroundAll(held context.Context, holders []keyHolder, slot api.Slot, key []byte, replace func(context.Context) error) error {
	if len(holders) == 0 {
		return replace(held)
	}
	return holders[0].AroundKeyChange(held, slot, key, func() error { return aroundAll(held, holders[1:], slot, key, replace) })
}

func (s *replicatedService) closeGateway(ctx context.Context) {
	s.gateway.closeGate(ctx)
	s.store.erasures.end()
	_ = s.gateway.local.Close()
}

func (s *replicatedService) closeMemory() {
	if s.memory != nil {
		s.memory.Close()
	}
}
