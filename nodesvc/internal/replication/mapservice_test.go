package replication

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
)

// mapService keeps a map of strings for each slot. A record is key=value.
type mapService struct {
	mu       sync.Mutex
	slots    map[api.Slot]map[string]string
	dryRun   func(api.Slot) error // called by Rehearse; nil: it succeeds
	prepared func() bool          // the result of IsPrepared; nil: true
	onDrop   func()               // called by Drop before it deletes; may be nil
	// onApply is called by Apply before it changes anything; may be nil. It is set before the first record.
	onApply func(api.Slot)
}

func newMapService() *mapService { return &mapService{slots: make(map[api.Slot]map[string]string)} }

func (m *mapService) setDryRun(f func(api.Slot) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dryRun = f
}

func (m *mapService) setPrepared(f func() bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.prepared = f
}

func (m *mapService) IsPrepared(api.Slot) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.prepared == nil || m.prepared()
}

func (m *mapService) Rehearse(slot api.Slot) error {
	m.mu.Lock()
	dryRun := m.dryRun
	m.mu.Unlock()
	if dryRun == nil {
		return nil
	}
	return dryRun(slot)
}

func (m *mapService) get(slot api.Slot, key string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.slots[slot][key]
}

// Apply returns the key's previous value.
func (m *mapService) Apply(slot api.Slot, record []byte) (any, error) {
	if m.onApply != nil {
		m.onApply(slot)
	}
	key, value, _ := bytes.Cut(record, []byte("="))
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.slots[slot] == nil {
		m.slots[slot] = make(map[string]string)
	}
	before := m.slots[slot][string(key)]
	m.slots[slot][string(key)] = string(value)
	return before, nil
}

func (m *mapService) Snapshot(slot api.Slot, w io.Writer) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(m.slots[slot])) {
		if _, err := fmt.Fprintf(w, "%s=%s\n", key, m.slots[slot][key]); err != nil {
			return err
		}
	}
	return nil
}

func (m *mapService) Restore(slot api.Slot, r io.Reader) error {
	state, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if err := m.Drop(slot); err != nil {
		return err
	}
	for line := range bytes.Lines(state) {
		if _, err := m.Apply(slot, bytes.TrimSpace(line)); err != nil {
			return err
		}
	}
	return nil
}

func (m *mapService) Drop(slot api.Slot) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if onDrop := m.onDrop; onDrop != nil {
		m.mu.Unlock()
		onDrop()
		m.mu.Lock()
	}
	delete(m.slots, slot)
	return nil
}
