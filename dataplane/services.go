package dataplane

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/inbound"
)

// services are the services of a proxy. They follow the control plane's list: see servicelist.go.
type services struct {
	shared  *shared
	control control
	logger  *slog.Logger
	disk    serviceDisk
	first   *service
	hasNews func() // has a beat sent at once

	current atomic.Pointer[lineup]
	stale   chan struct{} // holds a token if the list should be read again

	mu         sync.Mutex      // held while the lineup changes
	server     *inbound.Server // nil before start
	isReleased bool            // another process has the data directory, so the lineup stays
	isAborted  bool
}

// lineup is a list of services, and the running service for each of its entries. It never changes.
type lineup struct {
	list api.ServiceList // empty: the proxy has none yet
	all  []*service      // always has the first service
}

// cluster returns the id of the first service, or "" without a list.
func (l *lineup) cluster() api.ClusterID {
	if len(l.list.Services) == 0 {
		return ""
	}
	return l.list.Services[0].Cluster
}

// find returns the running service with the name and the id of an added one, or nil.
func (l *lineup) find(added api.Service) *service {
	i := slices.IndexFunc(l.all, func(s *service) bool { return s.added.Name == added.Name && s.added.Cluster == added.Cluster })
	if i < 0 {
		return nil
	}
	return l.all[i]
}

// all returns the services, beginning with the first.
func (s *services) all() []*service { return s.current.Load().all }

func (s *services) isSeveral() bool { return len(s.all()) > 1 }

// adopt makes the proxy serve the services of a list. Those that are new get their first ring and hosts before they get requests.
func (s *services) adopt(ctx context.Context, list api.ServiceList, isRestored bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isReleased || s.isAborted {
		return nil
	}
	before := s.current.Load()
	gone := slices.DeleteFunc(slices.Clone(before.all[1:]), func(running *service) bool {
		listed := list.Find(running.added.Name)
		return listed != nil && listed.Cluster == running.added.Cluster
	})
	for _, running := range gone {
		running.releaseDisk() // a service with the same name may take its directory
	}
	next, err := s.openMissing(ctx, before, list, isRestored)
	if err != nil {
		return err
	}
	if !isRestored {
		err = s.save(next)
	}
	s.publish(next)
	for _, running := range gone {
		running.close()
		running.logger.Info("no longer serving a service that was removed")
	}
	return err
}

// openMissing returns the lineup for a list. It opens all services at once that the lineup before lacks.
func (s *services) openMissing(ctx context.Context, before *lineup, list api.ServiceList, isRestored bool) (*lineup, error) {
	next := &lineup{list: list, all: make([]*service, len(list.Services))}
	next.all[0] = s.first
	failures := make([]error, len(list.Services))
	var opening sync.WaitGroup
	for i := 1; i < len(list.Services); i++ {
		if next.all[i] = before.find(list.Services[i]); next.all[i] == nil {
			config := serviceConfig{added: list.Services[i], isRestored: isRestored, isNew: before.cluster() == next.cluster()}
			opening.Go(func() { next.all[i], failures[i] = s.openAdded(ctx, config) })
		}
	}
	opening.Wait()
	err := errors.Join(failures...)
	for _, opened := range next.all {
		if err != nil && opened != nil && !slices.Contains(before.all, opened) {
			opened.close()
		}
	}
	return next, err
}

func (s *services) openAdded(ctx context.Context, config serviceConfig) (_ *service, err error) {
	config.logger, config.hasNews = s.logger.With("service", config.added.Name), s.hasNews
	if config.dataDir = s.disk.dirOf(config.added.Name); !config.isRestored {
		if err := os.RemoveAll(config.dataDir); err != nil { // an earlier service had the name
			config.logger.Warn("cannot delete the files of an earlier service", "error", err)
		}
	}
	if config.control, err = s.control.ForAdded(config.added, config.logger); err != nil {
		return nil, err
	}
	return openService(ctx, s.shared, config)
}

// save saves the list of a lineup, unless the disk lacks a table of hosts that the next process would take for an empty one.
func (s *services) save(next *lineup) error {
	lacksHosts := func(running *service) bool { return running.hosts.Table() == nil && !running.handler.IsNew }
	if slices.ContainsFunc(next.all[1:], lacksHosts) {
		return errors.New("cannot save the list of services yet: the table of hosts of a service is missing")
	}
	defer s.first.routes.Save()
	return s.disk.store(next.list)
}

// publish routes requests by a lineup, and then lets beats name its list.
func (s *services) publish(next *lineup) {
	handlers := make([]*forward.Handler, len(next.all))
	for i, running := range next.all {
		handlers[i] = running.handler
	}
	s.shared.dispatcher.Set(next.list, handlers)
	s.startMissing(next)
	before := s.current.Swap(next)
	if s.server != nil && before.list.Digest != next.list.Digest {
		s.hasNews()
	}
}

// start starts the tasks of the services, and from then on those of each new one.
func (s *services) start(server *inbound.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.server = server
	s.startMissing(s.current.Load())
}

func (s *services) startMissing(in *lineup) {
	for _, running := range in.all {
		if s.server != nil && running.stopTasks == nil {
			running.start(s.server)
		}
	}
}

// releaseDisk leaves the data directory to another process. Once it returns, this one writes nothing more.
func (s *services) releaseDisk() { s.setReleased(true, (*service).releaseDisk) }

// reclaimDisk undoes releaseDisk.
func (s *services) reclaimDisk() { s.setReleased(false, (*service).reclaimDisk) }

func (s *services) setReleased(isReleased bool, do func(*service)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isReleased = isReleased
	for _, running := range s.all() {
		do(running)
	}
}

// abort ends all requests and tunnels in flight. No service is added after that.
func (s *services) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isAborted = true
	for _, running := range s.all() {
		running.abort()
	}
}

// close stops all services. follow must have returned.
func (s *services) close() {
	var closing sync.WaitGroup
	for _, running := range s.all() {
		closing.Go(running.close)
	}
	closing.Wait()
}
