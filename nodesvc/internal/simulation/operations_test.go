package simulation

import (
	"fmt"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/testkit/history"
)

// Limits for one key, so that the search for an order of its operations ends soon.
const (
	operationsMax = 60
	openMax       = 6
)

// operations is the history of all keys. Its times only number calls and responses, because many of them have the same
// simulated time.
type operations struct {
	transcript *transcript

	mu    sync.Mutex
	order time.Duration
	next  int
	lanes [lanes]int // number of keys that each lane has had
	byKey map[string][]*history.Operation
}

func newOperations(transcript *transcript) *operations {
	return &operations{transcript: transcript, byKey: make(map[string][]*history.Operation)}
}

// key returns a lane's current key. After enough operations the lane gets a new one.
func (h *operations) key(lane int) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	open := 0
	of := h.byKey[laneKey(lane, h.lanes[lane])]
	for _, o := range of {
		if o.Response == nil {
			open++
		}
	}
	if len(of) >= operationsMax || open >= openMax {
		h.lanes[lane]++
	}
	return laneKey(lane, h.lanes[lane])
}

// keysOf returns all keys that a lane has had.
func (h *operations) keysOf(lane int) (keys []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n := range h.lanes[lane] + 1 {
		keys = append(keys, laneKey(lane, n))
	}
	return keys
}

func (h *operations) begin(o history.Operation) history.Operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.next++
	h.order++
	o.ID, o.Call = h.next, h.order
	if o.Writes() {
		o.Value = valueOf(o.ID)
	}
	kept := o
	h.byKey[o.Key] = append(h.byKey[o.Key], &kept)
	return o
}

// ended records a response, or nil if the result is unknown.
func (h *operations) ended(o history.Operation, response *history.Response) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.order++
	if response != nil {
		response.Return = h.order
	}
	for _, kept := range h.byKey[o.Key] {
		if kept.ID == o.ID {
			kept.Response = response
			h.transcript.operation(*kept)
		}
	}
}

// refused removes an operation that had no effect.
func (h *operations) refused(o history.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	of := h.byKey[o.Key]
	for i, kept := range of {
		if kept.ID == o.ID {
			h.byKey[o.Key] = append(of[:i:i], of[i+1:]...)
			return
		}
	}
}

// check checks that the operations on each key are linearizable.
func (h *operations) check(c *checker) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, of := range h.byKey {
		plain := make([]history.Operation, len(of))
		for i, o := range of {
			plain[i] = *o
		}
		if err := history.Check(plain); err != nil {
			c.violation("%s: %v", key, err)
		}
	}
}

func valueOf(id int) string { return fmt.Sprint("v", id) }
