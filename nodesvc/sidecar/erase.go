package sidecar

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

// fileEraser is a keeper that has files of keys.
type fileEraser interface {
	Erase(ctx context.Context, slot api.Slot, key []byte) error
	Owner(slot api.Slot, key []byte) filewarnings.Owner
}

// erasures lets the node work on the keepers' files while these are open: it starts before them, and stops after them.
type erasures struct {
	mu     sync.RWMutex
	open   context.Context // nil before begin
	cancel context.CancelFunc
}

func (e *erasures) begin() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open, e.cancel = context.WithCancel(context.Background())
}

// end returns when no call of during is in progress. cancel was called.
func (e *erasures) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open = nil
}

func (e *erasures) during(ctx context.Context, do func(context.Context) error) error {
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.open == nil {
		return api.NewProblem(api.CodeDraining, "the sidecar is starting or stopping")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.open, cancel)()
	return do(ctx)
}

// eraseFiles implements node.Hooks.EraseFiles. What a keeper sets aside goes, too.
func (s *Sidecar) eraseFiles(ctx context.Context, slot api.Slot, key []byte) error {
	return s.erasures.during(ctx, func(ctx context.Context) error {
		for _, keeper := range s.fileErasers() {
			if err := keeper.Erase(ctx, slot, key); err != nil {
				return err
			}
			if err := s.warnings.Erase(keeper.Owner(slot, key)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Sidecar) fileErasers() (keepers []fileEraser) {
	if s.databases != nil {
		keepers = append(keepers, s.databases)
	}
	if s.files != nil {
		keepers = append(keepers, s.files)
	}
	if s.programs != nil {
		keepers = append(keepers, s.programs)
	}
	return keepers
}

// purgeFiles implements node.Hooks.PurgeFiles. The directories of keys go by themselves, a minute after their slots at most.
func (s *Sidecar) purgeFiles(ctx context.Context) error {
	return s.erasures.during(ctx, func(ctx context.Context) error {
		if s.databases == nil {
			return nil
		}
		return s.databases.RemoveLeftovers(ctx)
	})
}
