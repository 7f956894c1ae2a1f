package dirwatch

import (
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Set watches single directories for many users, because a user of Linux can have only a few instances of inotify.
type Set struct {
	*queue

	mu      sync.Mutex
	watches map[int32]*Watch
}

// Watch is a directory in a Set.
type Watch struct {
	id     int32
	handle func(name string, op Op)
}

// NewSet returns an empty Set.
func NewSet() (*Set, error) {
	queue, err := newQueue()
	if err != nil {
		return nil, fmt.Errorf("cannot watch directories: %w", err)
	}
	return &Set{queue: queue, watches: make(map[int32]*Watch)}, nil
}

// Add has the events of a directory's entries handled, instead of by an earlier Watch of it. Overflow has no name. handle must not call
// the Set.
func (s *Set) Add(dir *os.File, handle func(name string, op Op)) (*Watch, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id, err := s.add(fmt.Sprint("/proc/self/fd/", dir.Fd()), mask|unix.IN_OPEN)
	if err != nil {
		return nil, err
	}
	s.watches[id] = &Watch{id, handle}
	return s.watches[id], nil
}

// Remove ends a Watch, unless it is nil or has ended.
func (s *Set) Remove(w *Watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w != nil && s.watches[w.id] == w {
		delete(s.watches, w.id)
		s.remove(w.id)
	}
}

// Drain handles the events of everything that has happened before the call.
func (s *Set) Drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.read(s.dispatch)
}

func (s *Set) dispatch(id int32, event uint32, name string) {
	switch w := s.watches[id]; {
	case event&unix.IN_Q_OVERFLOW != 0:
		for _, w := range s.watches {
			w.handle("", Overflow)
		}
	case event&unix.IN_IGNORED != 0:
		delete(s.watches, id)
	case w != nil && name != "" && (event&unix.IN_OPEN == 0 || event&unix.IN_ISDIR == 0):
		if event&unix.IN_DELETE != 0 {
			w.handle(name, Unlinked)
		}
		w.handle(name, opOf(event))
	}
}

// Close ends all watches. Wait has returned by then, and nothing else is called afterwards.
func (s *Set) Close() error { return s.close() }
