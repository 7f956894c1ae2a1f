package memorystate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
)

// Headers between the sidecar and the service.
const (
	// HeaderState is the version of the key's state that the service must have, in a request to the service. In a response
	// and in requests of the service, it is the version that the service has used, and after a dot how often the service has changed it.
	HeaderState = gate.HeaderState
	// HeaderStateLength is how many of a response's first bytes are the new state of the key.
	HeaderStateLength = gate.HeaderStateLength
	// HeaderRecordLength is how many of a response's first bytes are a record, which is appended to the state of the key.
	HeaderRecordLength = gate.HeaderRecordLength
	// headerUndone says that the service has given up a change: in the response to the request that has failed, and when the service
	// gets the state again.
	headerUndone = gate.HeaderUndone
	// headerSettled says in a request how many unsafe requests for the key have ended, and after a dot which change is the last one that is
	// replicated. The service learns from it that a middleware has discarded a response together with its change.
	headerSettled = "Stead-Settled"
)

// SizeMax is the limit of a state with its records, in bytes.
// Limit (memory): a key's state with its records.
const SizeMax = 16 << 20

const (
	// storeTimeout is how long the replicas may take to store a state.
	storeTimeout = 30 * time.Second
	// abandonedMax is how long a request still runs after its client has gone: its response has the state that it has changed.
	// Limit (memory): the time for the service's response after its client has disconnected.
	abandonedMax = 30 * time.Second
	// attemptsMax is how often a call of the node is made if the node has lost the slot for a moment.
	attemptsMax = 3
)

var (
	errOutdated   = errors.New("the service used a version of the state that was replaced")
	errUnordered  = unusableError("states of requests that ran at the same time have no order: the service must count its changes, as in Stead-State: 7.1")
	errOvertaken  = errors.New("a later state, which includes this one, is stored")
	errFull       = unusableError(fmt.Sprintf("the state with its records would have more than %d bytes: the service must return the whole state from time to time, which replaces the records", SizeMax))
	errIncomplete = errors.New("the service did not respond completely")
	errNotStored  = errors.New("the state that the response depends on was not replicated in time")
)

// unusableError says that the service returns its state in a way that cannot be replicated.
type unusableError string

func (e unusableError) Error() string { return string(e) }

// Node is what a States needs of a *node.Node.
type Node interface {
	Update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error)
	Read(ctx context.Context, key []byte, read func() error) error
	Epoch(slot api.Slot) (api.Epoch, bool)
	View() *ring.View
}

// Store has the common states. A *keystate.Store implements it.
type Store interface {
	// Value returns the state of a key, or fs.ErrNotExist.
	Value(slot api.Slot, key []byte) ([]byte, error)
}

// Config configures a States.
type Config struct {
	Node  Node
	Store Store
	// Update stores the changes of states, in place of Node.Update. It may be nil, and may call propose twice.
	Update func(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error)
	// Set returns the log's record that sets the value of a key; nil deletes it.
	Set func(key, value []byte) []byte
	// Append returns the log's record that appends data to the value of a key.
	Append func(key, data []byte) []byte
	// CheckFull returns why the state of a key may not be replaced by a larger one, or nil. It may be nil.
	CheckFull func(slot api.Slot, key []byte) *api.Problem
	// Warm passes a change that another node has replicated on to the service, see States.Changed. Nil: the service gets states only
	// when it asks for them.
	Warm   func(context.Context, Change) error
	Logger *slog.Logger
}

// States replicates the states that a service keeps in memory.
type States struct {
	Config
	versions  atomic.Uint64 // the last one
	pollAfter time.Duration // the constant; tests change it

	mu      sync.Mutex
	entries map[string]*entry
	unused  unusedEntries

	warmer warmer
	count  counters
}

// New returns a States.
func New(config Config) *States {
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	if config.Update == nil {
		config.Update = config.Node.Update
	}
	s := &States{Config: config, entries: make(map[string]*entry), pollAfter: pollAfter}
	s.warmer.open()
	s.versions.Store(uint64(time.Now().UnixMicro())) // higher than what an earlier process has told the service
	return s
}

// SlotChanged says that all states of a slot may have changed without a call of States, because an operator has restored them.
func (s *States) SlotChanged(slot api.Slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.slot == slot {
			e.mu.Lock()
			e.epoch = 0
			s.stopWarming(e)
			e.mu.Unlock()
		}
	}
}

// refresh compares what the service had last with the common state, if the slot may have been elsewhere. The node must serve the slot.
func (s *States) refresh(e *entry) error {
	epoch, _ := s.Node.Epoch(e.slot)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.epoch == epoch {
		return nil
	}
	s.stopWarming(e)
	state, err := s.value(e)
	if err != nil {
		return err
	}
	isUnsure := e.warming.calling || e.interrupted
	if now := contentOf(state); !now.equals(e.common) || isUnsure {
		if e.common != nil || isUnsure {
			e.renew(s.versions.Add(1))
			e.endStreams()
		}
		e.common = now
	}
	e.epoch = epoch
	return nil
}

// value returns the common state, empty if there is none.
func (s *States) value(e *entry) ([]byte, error) {
	value, err := s.Store.Value(e.slot, e.key)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the state of a key: %w", err)
	}
	return value, nil
}

// proposal is a state or a record that the service has returned or sent.
type proposal struct {
	position
	data     []byte
	isRecord bool // data is appended to the state
	// overtaken reports whether another state may have overtaken this one, if the service does not count its changes. It gets how many
	// states of the key were stored. Nil: none has.
	overtaken func(stored uint64) bool
}

// store replicates a state or record of the service. If that fails, the change is undone.
func (s *States) store(ctx context.Context, e *entry, p proposal) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if p.isRecord && p.counted && p.change > 0 {
		if err := s.awaitChange(ctx, e, position{p.version, p.change - 1, true}); err != nil {
			return err
		}
	}
	select {
	case e.storing <- struct{}{}:
		defer func() { <-e.storing }()
	case <-ctx.Done():
		return s.undo(e, p.version, errNotStored)
	}
	isDeletion := len(p.data) == 0 && !p.isRecord
	if isDeletion {
		ctx = fulldisk.Freeing(ctx)
	}
	var next *content
	var change []byte
	err := untilServed(func() error {
		_, err := s.Update(ctx, e.key, func() (_ []byte, err error) {
			if err = s.refresh(e); err == nil {
				next, change, err = s.propose(e, p)
			}
			return change, err
		})
		return err
	})
	switch {
	case errors.Is(err, errOvertaken):
		return nil
	case errors.Is(err, errOutdated):
		return err
	case err != nil:
		return s.undo(e, p.version, err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if change != nil {
		s.count.changes.Add(1)
		s.count.bytes.Add(uint64(len(p.data)))
	}
	e.stored++
	e.written = time.Now()
	e.common = next
	if e.version == p.version { // otherwise, the version was replaced just after the change was stored
		e.change = p.change
		e.wake()
	}
	return nil
}

// untilServed repeats a call of the node that has lost the slot for a moment. After that, the call waits until the node serves the slot
// again, or fails because another node does.
func untilServed(call func() error) error {
	for attempt := 1; ; attempt++ {
		err := call()
		if code := api.CodeOf(err); attempt == attemptsMax || code != api.CodeNotOwner && code != api.CodeSlotMoving {
			return err
		}
	}
}

// propose returns what the common state becomes, and the log's record for it, which is nil if nothing changes. It is called while the
// node has locked the key.
func (s *States) propose(e *entry, p proposal) (next *content, change []byte, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.version != p.version:
		return nil, nil, errOutdated
	case p.counted && p.change <= e.change:
		return nil, nil, errOvertaken
	case !p.counted && p.overtaken != nil && p.overtaken(e.stored):
		return nil, nil, errUnordered
	case p.isRecord:
		return s.proposeRecord(e, p.data)
	}
	next = contentOf(p.data)
	switch {
	case next.equals(e.common):
		return next, nil, nil
	case len(p.data) == 0:
		return next, s.Set(e.key, nil), nil
	}
	if err := s.checkGrowth(e, next); err != nil {
		return nil, nil, err
	}
	return next, s.Set(e.key, p.data), nil
}

// checkGrowth refuses a larger state for a key that is full. The guard lets the reads of such a key pass, and a read may begin a
// session. Records are not checked: also one that deletes something makes the state larger. The entry must be locked.
func (s *States) checkGrowth(e *entry, next *content) error {
	if s.CheckFull == nil {
		return nil
	}
	if err := s.loadCommon(e); err != nil || next.size <= e.common.size {
		return err
	}
	if problem := s.CheckFull(e.slot, e.key); problem != nil {
		return problem
	}
	return nil
}

// loadCommon makes e.common known. The entry must be locked.
func (s *States) loadCommon(e *entry) error {
	if e.common != nil {
		return nil
	}
	state, err := s.value(e)
	if err == nil {
		e.common = contentOf(state)
	}
	return err
}

// proposeRecord does the same for a record. The entry must be locked.
func (s *States) proposeRecord(e *entry, data []byte) (next *content, change []byte, err error) {
	if err := s.loadCommon(e); err != nil {
		return nil, nil, err
	}
	next = e.common.with(data)
	switch {
	case len(data) == 0:
		return next, nil, nil
	case next.size > SizeMax:
		return nil, nil, errFull
	default:
		return next, s.Append(e.key, data), nil
	}
}

// awaitChange waits until a change of the version is replicated. If that takes too long, the change is undone.
func (s *States) awaitChange(ctx context.Context, e *entry, seen position) error {
	err := e.await(ctx, seen)
	if errors.Is(err, errNotStored) {
		return s.undo(e, seen.version, err)
	}
	return err
}
