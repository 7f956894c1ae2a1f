package sqlite

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
)

const (
	// lastWait is how long a slot's last changes wait for requests that are in the service. It is less than
	// nodesvc.Config.DrainTimeout.
	lastWait = 150 * time.Millisecond
	// handoverPause is the time between two attempts to keep a slot that is to be handed over and was not.
	handoverPause = 20 * time.Millisecond
)

// slotFiles are the keys of a slot that are in memory. The Replicator's lock guards all fields.
type slotFiles struct {
	replicator *Replicator
	number     api.Slot

	keys        map[string]*keyFiles
	answering   int    // visits whose responses have not begun
	state       uint64 // of the keys that have no files, and of those whose files are placed next
	isOutdated  bool   // such keys need a new state
	tenure      tenure
	isWatched   bool // for its handover
	preparation preparation
}

// key returns a key, which it adds if need be. The Replicator is locked.
func (s *slotFiles) key(key []byte) *keyFiles {
	k := s.keys[string(key)]
	if k == nil {
		if s.keys == nil {
			s.keys = make(map[string]*keyFiles)
		}
		k = newKeyFiles(s, slices.Clone(key))
		s.keys[string(key)] = k
	}
	return k
}

// currentState returns the state for a key whose files the sidecar has just changed. The keys of a slot that has arrived share one, so
// that a service has to drop its caches only once. The Replicator is locked.
func (s *slotFiles) currentState() uint64 {
	if s.isOutdated {
		s.replicator.state++
		s.state, s.isOutdated = s.replicator.state, false
	}
	return s.state
}

// replaced says that any database of the slot may have changed. The Replicator is locked.
func (s *slotFiles) replaced() {
	s.isOutdated, s.preparation.isScanned = true, false
	if s.tenure.phase == phasePlaced {
		s.tenure.phase = phaseArrived
	}
	for _, k := range s.keys {
		for _, d := range k.databases {
			d.wrong, d.isOutdated = pageSet{all: true}, true
		}
		k.invalidate(errUndone())
	}
}

// watchHandover has the slot's last changes replicated before the slot is handed over: those that the service makes outside of requests.
// key is any of its keys. The Replicator is locked.
func (s *slotFiles) watchHandover(key []byte) {
	r := s.replicator
	if s.tenure.phase < phaseArrived {
		s.tenure.phase = phaseArrived
	}
	if s.isWatched || r.isClosed {
		return
	}
	s.isWatched = true
	r.running.Go(func() {
		for r.node.BeforeHandover(r.ctx, key, func(held context.Context) { s.replicateLast(r.Lasting(held)) }) == nil && pace.Sleep(r.ctx, handoverPause) == nil {
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		s.isWatched = false
	})
}

// replicateLast replicates what has changed since the last response of each key.
func (s *slotFiles) replicateLast(ctx context.Context) {
	r := s.replicator
	for deadline := time.Now().Add(lastWait); s.isAnswering() && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	r.tree.Drain()
	r.mu.Lock()
	var changed []*keyFiles
	for _, k := range s.keys {
		if k.change != nil || k.runningChange != nil {
			k.users++
			changed = append(changed, k)
		}
	}
	r.mu.Unlock()
	for _, k := range changed {
		k.turn.take()
		_, _ = k.serve(ctx, backgroundWait) // it tells those whom an error concerns
		k.turn.end()
		k.release()
	}
	r.config.Files.Flush(ctx, s.number)
}

func (s *slotFiles) isAnswering() bool {
	s.replicator.mu.Lock()
	defer s.replicator.mu.Unlock()
	return s.answering > 0
}

func (s *slotFiles) isServed() bool {
	_, serves := s.replicator.node.Epoch(s.number)
	return serves
}
