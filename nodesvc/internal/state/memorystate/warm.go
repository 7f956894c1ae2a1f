package memorystate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// On nodes that are replicas, the service can have the states in memory, too: it is then warm when its node takes over. Each change
// that arrives from the primary is passed on to it, in order. That is only an optimization: when the node takes over, refresh compares
// what the service has with the common state.

const (
	warmTimeout = 5 * time.Second
	// warmPause is how long a key is left alone after the service has refused a change.
	warmPause = 5 * time.Second
	// warmQueueMax limits the changes that wait for the service, in bytes.
	warmQueueMax = 64 << 20
	// warmCallsMax is how many changes the service gets at the same time. Those of one key arrive one after another.
	warmCallsMax = 8
)

// Change is a change of a key's state for the service on a replica.
type Change struct {
	Key      []byte
	Copy     uint64 // the version that has this change
	IsRecord bool   // Data is appended to the state that the service has. Otherwise, it is the whole state
	Data     []byte
}

// warming is what the service on a replica has yet to get of a key's state. The entry must be locked.
type warming struct {
	active  bool // the service has got a whole state and every change since, or they are in queue
	queue   []Change
	running bool      // a goroutine passes the queue on
	calling bool      // the service is handling a change
	refused time.Time // when the service has last refused a whole state
}

// warmer is what the keys have in common.
type warmer struct {
	queued  atomic.Int64  // bytes
	calls   chan struct{} // has an element for each call in progress
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
}

func (w *warmer) open() {
	w.calls = make(chan struct{}, warmCallsMax)
	w.ctx, w.stop = context.WithCancel(context.Background())
}

// Close ends the calls of Warm, and the expiry of entries. Changed must not be called afterwards.
func (s *States) Close() {
	s.warmer.stop()
	s.warmer.running.Wait()
	s.stopExpiry()
}

// Changed says that a record has changed the state of a key. Data returns what was appended to the state. Changed is called for one
// record of a slot after another; the store has the state as this one has left it.
func (s *States) Changed(slot api.Slot, key []byte, isRecord bool, data func() ([]byte, error)) {
	if s.Warm == nil {
		return
	}
	if _, serves := s.Node.Epoch(slot); serves {
		return // the service itself has made the change
	}
	e := s.use(slot, key)
	defer s.leave(e)
	e.mu.Lock()
	defer e.mu.Unlock()
	if !isRecord || !e.warming.active {
		if time.Since(e.warming.refused) < warmPause {
			return
		}
		s.stopWarming(e)
		isRecord, data = false, func() ([]byte, error) { return s.value(e) }
	}
	change, err := data()
	if err != nil || s.warmer.queued.Load()+int64(len(change)) > warmQueueMax {
		s.stopWarming(e)
		return
	}
	s.warmer.queued.Add(int64(len(change)))
	e.warming.active = true
	e.warming.queue = append(e.warming.queue, Change{Key: e.key, IsRecord: isRecord, Data: change})
	if !e.warming.running {
		e.warming.running = true
		s.warmer.running.Go(func() { s.warm(e) })
	}
}

// stopWarming forgets what the service has not got yet. The entry must be locked.
func (s *States) stopWarming(e *entry) {
	for _, change := range e.warming.queue {
		s.warmer.queued.Add(-int64(len(change.Data)))
	}
	e.warming.active, e.warming.queue = false, nil
}

// warm passes the changes in the queue on to the service. A request for the key waits until the service has handled one.
func (s *States) warm(e *entry) {
	defer s.leave(s.use(e.slot, e.key))
	for more := true; more; {
		if e.turns.begin(s.warmer.ctx, true) != nil {
			return
		}
		more = s.warmNext(e)
		e.turns.end()
	}
}

// warmNext passes one change on. It returns false if there is none.
func (s *States) warmNext(e *entry) bool {
	select {
	case s.warmer.calls <- struct{}{}:
		defer func() { <-s.warmer.calls }()
	case <-s.warmer.ctx.Done():
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	w := &e.warming
	if len(w.queue) == 0 {
		w.running = false
		return false
	}
	change, next := w.queue[0], contentOf(nil)
	w.queue = w.queue[1:]
	s.warmer.queued.Add(-int64(len(change.Data)))
	if change.IsRecord {
		next = e.common
	} else {
		e.renew(s.versions.Add(1))
	}
	change.Copy = e.version

	w.calling = true
	e.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.warmer.ctx, warmTimeout)
	err := s.Warm(ctx, change)
	cancel()
	e.mu.Lock()
	w.calling = false

	switch {
	case e.version != change.Copy: // the node has taken over meanwhile
	case err != nil:
		s.stopWarming(e)
		e.renew(s.versions.Add(1))
		e.common = nil
		if !change.IsRecord {
			w.refused = time.Now()
		}
	default:
		e.common, e.taken = next.with(change.Data), true
	}
	return true
}
