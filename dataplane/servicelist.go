package dataplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/routing"
)

const (
	// listTimeout limits an attempt to read the list of services.
	listTimeout = 2 * time.Second
	// listRetry is the time after an attempt that has failed. The response to a beat prompts an earlier one.
	listRetry = time.Second
)

var errOtherList = errors.New("the list of services is that of another cluster")

// open starts with the saved list and rings, and with the control plane's if it responds. fatal is as in routing.Config.
func (s *services) open(fatal func(error)) error {
	initial := &s.shared.settings.initial
	ctx, cancel := context.WithTimeout(context.Background(), initial.FirstWait)
	defer cancel()
	fetched := sync.OnceValues(func() (api.ServiceList, error) { return s.fetch(ctx) })
	go fetched() // while the first service gets its ring
	saved, diskErr := s.disk.load()
	var isOpen atomic.Bool
	err := s.openFirst(fatal, func() bool {
		if isOpen.Load() {
			return s.isSeveral()
		}
		list, err := fetched()
		return len(list.Services) > 1 || err != nil && len(saved.Services) > 1
	})
	if err != nil {
		cancel()
	}
	list, fetchErr := fetched()
	if err != nil {
		return err
	}
	s.restore(saved, diskErr, fetchErr == nil)
	_ = s.take(context.Background(), list, fetchErr) // follow tries again, and logs
	isOpen.Store(true)
	return nil
}

func (s *services) openFirst(fatal func(error), isOneOfSeveral func() bool) (err error) {
	initial := &s.shared.settings.initial
	s.first, err = openService(context.Background(), s.shared, serviceConfig{
		control: s.control, logger: s.logger, dataDir: initial.DataDir, hasNews: s.hasNews,
		ring: routing.Config{KeyRules: initial.KeyRules, Fatal: fatal, IsOneOfSeveral: isOneOfSeveral, MaySave: s.disk.hasListOf},
	})
	return err
}

// restore begins with the list on disk. A ring on disk without a list means one service without routes.
func (s *services) restore(saved api.ServiceList, diskErr error, hasLeader bool) {
	s.publish(&lineup{all: []*service{s.first}})
	if restored := s.first.routes.Restored(); restored != nil && diskErr == nil && len(saved.Services) == 0 {
		saved.Services = []api.Service{{Name: restored.Settings.Service, Cluster: restored.Table.Cluster}}
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if !hasLeader {
		cancel() // the proxy has waited already
	}
	if len(saved.Services) > 0 {
		s.disk.saved.Store(&saved)
		diskErr = s.adopt(ctx, saved, true)
	}
	if diskErr != nil {
		s.logger.Error("cannot read the list of services on disk; the proxy needs the control plane before it serves", "error", diskErr)
	}
}

// hear takes the digest from the response to a beat.
func (s *services) hear(digest string) {
	if digest == s.current.Load().list.Digest {
		return
	}
	select {
	case s.stale <- struct{}{}:
	default:
	}
}

// isComplete reports whether the proxy has a list that belongs to the first service's ring, and has saved it.
func (s *services) isComplete() bool {
	current := s.current.Load()
	return current.cluster() == s.first.routes.Cluster() && (current.cluster() == "" || s.disk.has(current.list))
}

// follow reads the list again whenever it may be outdated, until the context ends.
func (s *services) follow(ctx context.Context) {
	changed, hasFailed := s.first.routes.Ready(), false
	for {
		var retry <-chan time.Time
		if hasFailed && !s.isComplete() {
			retry = time.After(listRetry)
		}
		select {
		case <-changed:
			if changed = s.first.routes.Ring().Superseded; s.isComplete() {
				continue
			}
		case <-s.stale:
		case <-retry:
		case <-ctx.Done():
			return
		}
		list, err := s.fetch(ctx)
		if err = s.take(ctx, list, err); err != nil && !hasFailed && ctx.Err() == nil {
			s.logger.Warn("cannot update the list of services", "error", err)
		}
		hasFailed = err != nil
	}
}

func (s *services) fetch(ctx context.Context) (api.ServiceList, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := s.control.Services(ctx)
	if err != nil {
		return api.ServiceList{}, err
	}
	return list, checkList(list)
}

// take adopts the result of asking the leader. If that has failed and the proxy has no list for its ring, any member's list will do, as
// for the ring.
func (s *services) take(ctx context.Context, list api.ServiceList, err error) error {
	current, cluster := s.current.Load(), s.first.routes.Cluster()
	if err != nil && cluster != "" && current.cluster() != cluster {
		list, err = s.fetch(client.WithConsistency(ctx, "stale"))
	}
	switch {
	case err != nil || cluster == "":
		return err
	case list.Services[0].Cluster != cluster || !current.mayBecome(list):
		return errOtherList
	case list.Digest == current.list.Digest && s.isComplete():
		return nil
	}
	return s.adopt(ctx, list, false)
}

// mayBecome applies the rule for rings to the added services: once one has nodes, the proxy follows no other cluster. The first service
// alone does not ensure that, because it may have no nodes.
func (l *lineup) mayBecome(list api.ServiceList) bool {
	isKept := func(listed api.Service) bool { return l.find(listed) != nil }
	hasNodes := func(running *service) bool {
		ring := running.routes.Ring()
		return ring != nil && !ring.View.Table.IsEmpty()
	}
	return list.Services[0].Cluster == l.cluster() || slices.ContainsFunc(list.Services, isKept) || !slices.ContainsFunc(l.all[1:], hasNodes)
}

// checkList refuses a list that no member would send. The names become names of directories.
func checkList(list api.ServiceList) error {
	if len(list.Services) == 0 || len(list.Services) > api.ServicesMax {
		return fmt.Errorf("the list has %d services, not 1 to %d", len(list.Services), api.ServicesMax)
	}
	seen := make(map[string]bool)
	for i, listed := range list.Services {
		if seen[listed.Name] || listed.Cluster == "" || i > 0 && api.ValidateAddedName(listed.Name) != nil {
			return fmt.Errorf("the list of services has the invalid entry %q", api.Truncate(listed.Name))
		}
		seen[listed.Name] = true
	}
	return nil
}
