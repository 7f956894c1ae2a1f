package sidecar

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrTrial is the failure of a sidecar for which a program of PerKey.TryFirst has not started. Its node has not registered.
var ErrTrial = errors.New("cannot try a scratch key")

var errTrying = errors.New("the node is trying its programs")

func (c Config) triesFirst() bool { return c.PerKey != nil && len(c.PerKey.TryFirst) > 0 }

// beginTrial tries the programs. Meanwhile the service counts as unhealthy, so the node does not register, and gets no slot.
func (s *Sidecar) beginTrial() {
	ctx, cancel := context.WithCancel(context.Background())
	var trying sync.WaitGroup
	s.endTrial = func() {
		cancel()
		trying.Wait()
	}
	trying.Go(func() {
		err := s.node.FetchPrograms(ctx)
		if err == nil {
			err = s.programs.Trials.TryFirst(ctx)
		}
		if err == nil {
			s.checker.recordResult(nil, 0)
		} else if ctx.Err() == nil {
			s.failure.Set(fmt.Errorf("%w: %w", ErrTrial, err))
		}
	})
}
