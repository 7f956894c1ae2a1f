// Package health finds out whether a node's service and its disk work. A node counts as alive only while both do.
//
// The invariant: a check that hangs counts as a failure, and never delays the caller who asks for the result.
package health

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

// Service calls the service's health check at intervals and keeps the last result. A check that does not return counts
// as a failure: a node with a hung disk must not appear alive.
type Service struct {
	check        func(context.Context) error
	timeout      time.Duration // a check that takes longer has failed
	firstSuccess chan struct{} // closed at the first success

	mu        sync.Mutex
	began     time.Time // start of the running check; zero between checks
	failure   error     // result of the last check that returned
	succeeded bool      // at least once
}

// NewService returns a Service that is always healthy if check is nil.
func NewService(check func(context.Context) error, timeout time.Duration) *Service {
	s := &Service{check: check, timeout: timeout, firstSuccess: make(chan struct{})}
	if check == nil {
		s.succeeded = true
		close(s.firstSuccess)
	}
	return s
}

// FirstSuccess returns a channel that is closed when a check has succeeded.
func (s *Service) FirstSuccess() <-chan struct{} { return s.firstSuccess }

// Run checks once per interval until ctx ends.
func (s *Service) Run(ctx context.Context, interval time.Duration) {
	ticker := pace.NewTicker(interval)
	defer ticker.Stop()
	for s.check != nil && ctx.Err() == nil {
		s.runOnce(ctx)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (s *Service) runOnce(ctx context.Context) {
	began := time.Now()
	s.mu.Lock()
	s.began = began
	s.mu.Unlock()

	bounded, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err := s.check(bounded)
	if took := time.Since(began); err == nil && took > s.timeout {
		err = fmt.Errorf("the health check took %v", took)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = time.Time{}
	s.failure = err
	if err == nil && !s.succeeded {
		s.succeeded = true
		close(s.firstSuccess)
	}
}

// FailureReason returns why the service does not count as healthy now, or "" if it does.
func (s *Service) FailureReason(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.began.IsZero() && now.Sub(s.began) > s.timeout:
		return fmt.Sprintf("the health check has not returned for %v", now.Sub(s.began).Round(time.Millisecond))
	case s.failure != nil:
		return s.failure.Error()
	case !s.succeeded:
		return "the service has not passed its first health check yet"
	default:
		return ""
	}
}
