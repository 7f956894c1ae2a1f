package simulation

import (
	"encoding/json"
	"fmt"
	"io"
	"sync"

	"github.com/stead-io/stead/api"
)

// change is a record of the service's log.
type change struct {
	ID    int    `json:"id"` // makes each record unique
	Key   string `json:"key"`
	Value string `json:"value"`
	Size  int    `json:"size,omitempty"`
	Fill  string `json:"fill,omitempty"` // gives records realistic sizes
}

// entries is the service: keys and values, by slot. Applied counts the records, so replicas differ if one of them has not applied each
// record once.
type entries struct {
	mu    sync.Mutex
	slots map[api.Slot]*table
}

type table struct {
	Applied uint64            `json:"applied"`
	Values  map[string]string `json:"values"`
}

func newEntries() *entries { return &entries{slots: make(map[api.Slot]*table)} }

func (e *entries) table(slot api.Slot) *table {
	t := e.slots[slot]
	if t == nil {
		t = &table{Values: make(map[string]string)}
		e.slots[slot] = t
	}
	return t
}

// Apply implements replication.Service.
func (e *entries) Apply(slot api.Slot, record []byte) (any, error) {
	var change change
	if err := json.Unmarshal(record, &change); err != nil {
		return nil, fmt.Errorf("cannot read record: %w", err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.table(slot)
	t.Applied++
	if t.Values[change.Key] = change.Value; change.Value == "" {
		delete(t.Values, change.Key)
	}
	return nil, nil
}

func (e *entries) get(slot api.Slot, key string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.table(slot).Values[key]
}

// Snapshot implements replication.Service.
func (e *entries) Snapshot(slot api.Slot, w io.Writer) error {
	e.mu.Lock()
	text, err := json.Marshal(e.table(slot)) // the keys are sorted
	e.mu.Unlock()
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// Restore implements replication.Service.
func (e *entries) Restore(slot api.Slot, r io.Reader) error {
	restored := table{Values: make(map[string]string)}
	err := json.NewDecoder(r).Decode(&restored)
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.slots, slot)
	if err == nil {
		e.slots[slot] = &restored
	}
	return err
}

// Drop implements replication.Service.
func (e *entries) Drop(slot api.Slot) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.slots, slot)
	return nil
}
