package controlplane

import (
	"context"
	"slices"
	"sync"

	"github.com/stead-io/stead/controlplane/internal/httpapi"
	"github.com/stead-io/stead/internal/control/fsm"
)

// serviceSet keeps the parts of a service for each one in the replicated state. It implements httpapi.Services.
type serviceSet struct {
	first   *service
	openAPI func(*service)
	fail    func(error) // stops the member

	mu       sync.Mutex
	life     context.Context // of the member
	added    []*service      // in the order of fsm.Cluster.Added; it is replaced, never changed
	stopping sync.WaitGroup  // services that were removed
}

// start runs the first service. Call it before any other method.
func (s *serviceSet) start(ctx context.Context) {
	s.life = ctx
	s.first.start(ctx)
}

// run follows the replicated state until the member stops. It then waits for all services.
func (s *serviceSet) run() {
	for s.life.Err() == nil {
		changed := s.first.local.Changed()
		s.currentAdded()
		select {
		case <-changed:
		case <-s.life.Done():
		}
	}
	for _, service := range append([]*service{s.first}, s.currentAdded()...) {
		service.stop()
	}
	s.stopping.Wait()
}

// currentAdded returns the added services of the present state. It first starts those that are new, and stops those that were removed.
func (s *serviceSet) currentAdded() []*service {
	s.mu.Lock()
	defer s.mu.Unlock()
	states := s.Cluster().Added()
	if slices.EqualFunc(s.added, states, (*service).isFor) || s.life.Err() != nil {
		return s.added
	}
	var next []*service
	for _, state := range states {
		if i := slices.IndexFunc(s.added, func(known *service) bool { return known.isFor(state) }); i >= 0 {
			next = append(next, s.added[i])
		} else if opened := s.open(state); opened != nil {
			next = append(next, opened)
		}
	}
	for _, known := range s.added {
		if !slices.Contains(next, known) {
			s.stopping.Go(known.stop)
		}
	}
	s.added = next
	return next
}

func (s *service) isFor(state *fsm.State) bool { return s.local.State().Founded == state.Founded }

// open returns nil if the service has been removed meanwhile.
func (s *serviceSet) open(state *fsm.State) *service {
	own := s.first.local.localRaft
	cell := own.machine.cellOf(state.Founded)
	if cell == nil {
		return nil
	}
	opened, err := newService(s.first.shared, &localReplica{localRaft: own, stateCell: cell})
	if err != nil {
		s.fail(err)
		return nil
	}
	s.openAPI(opened)
	opened.start(s.life)
	return opened
}

// Cluster has the states of all services.
func (s *serviceSet) Cluster() *fsm.Cluster { return s.first.local.Cluster() }

// Added returns the APIs of the added services, by name.
func (s *serviceSet) Added() (servers []*httpapi.Server) {
	for _, service := range s.currentAdded() {
		servers = append(servers, service.server)
	}
	return servers
}
