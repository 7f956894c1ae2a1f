// Package keylocks lets one caller at a time work on a key. The others wait in the order in which they came.
package keylocks

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// Set has a lock for each key. Its zero value is ready for use.
type Set struct {
	mu     sync.Mutex
	locked map[string][]chan struct{} // the callers that wait, by key; a key that is not in it is unlocked
}

// Lock waits for the key, until ctx ends. After a success, the caller calls unlock.
func (s *Set) Lock(ctx context.Context, key string) (unlock func(), err error) {
	unlock = func() { s.unlock(key) }
	s.mu.Lock()
	if s.locked == nil {
		s.locked = make(map[string][]chan struct{})
	}
	queue, locked := s.locked[key]
	if !locked {
		s.locked[key] = nil
		s.mu.Unlock()
		return unlock, nil
	}
	turn := make(chan struct{})
	s.locked[key] = append(queue, turn)
	s.mu.Unlock()
	select {
	case <-turn:
		return unlock, nil
	case <-ctx.Done():
		s.leave(key, turn)
		return nil, ctx.Err()
	}
}

// Locked returns the keys that are locked, in no order.
func (s *Set) Locked() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.locked))
}

func (s *Set) unlock(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.locked[key]
	if len(queue) == 0 {
		delete(s.locked, key)
		return
	}
	s.locked[key] = queue[1:]
	close(queue[0])
}

// leave stops waiting. If the key was locked for the caller by then, it unlocks it.
func (s *Set) leave(key string, turn chan struct{}) {
	s.mu.Lock()
	queue := s.locked[key]
	if i := slices.Index(queue, turn); i >= 0 {
		s.locked[key] = append(queue[:i:i], queue[i+1:]...)
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	s.unlock(key)
}
