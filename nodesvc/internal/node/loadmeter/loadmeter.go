// Package loadmeter counts a node's requests and their time by slot, and reports them with the sizes of the slots and the free memory.
package loadmeter

import (
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// requestTimeMax is the longest request whose time counts. A longer one probably waits for an event, and costs the node nothing.
const requestTimeMax = 2 * time.Second

// Meter counts. Its methods are safe for concurrent use, except that only one goroutine calls Next.
type Meter struct {
	slots    []slotCounts
	sizes    atomic.Pointer[[]uint64]
	reported time.Time
}

type slotCounts struct {
	requests, busy atomic.Int64
	ended          atomic.Int64 // when the last request did whose time counts
}

// New returns a Meter that begins to count now.
func New(now time.Time) *Meter {
	return &Meter{slots: make([]slotCounts, 1<<api.SlotBitsMax), reported: now}
}

// Count counts a request. Its times are by any one clock. Time that it shares with other requests of the slot counts once: they may
// only have waited for each other.
func (m *Meter) Count(slot api.Slot, began, ended time.Duration) {
	counts := &m.slots[slot]
	counts.requests.Add(1)
	if ended-began <= requestTimeMax {
		counts.busy.Add(max(0, int64(ended)-max(int64(began), counts.ended.Swap(int64(ended)))))
	}
}

// SetSizes sets the bytes of each slot. The caller does not change them afterwards.
func (m *Meter) SetSizes(sizes []uint64) { m.sizes.Store(&sizes) }

// Next returns what was counted since the last report in a ring with so many slots, or nil if no report is due.
func (m *Meter) Next(slots int, now time.Time) *api.LoadReport {
	period := now.Sub(m.reported)
	if period < api.LoadInterval {
		return nil
	}
	var sizes []uint64
	if known := m.sizes.Load(); known != nil {
		sizes = *known
	}
	var uses []api.SlotUse
	for slot := range slots {
		use := api.SlotUse{Slot: api.Slot(slot)}
		if counts := &m.slots[slot]; counts.requests.Load() > 0 {
			use.Requests, use.Busy = uint64(counts.requests.Swap(0)), time.Duration(counts.busy.Swap(0))
		}
		if slot < len(sizes) {
			use.Bytes = sizes[slot]
		}
		if use.Requests > 0 || use.Bytes > 0 {
			uses = append(uses, use)
		}
	}
	m.reported = now
	report := &api.LoadReport{Period: api.Duration(period), Slots: api.PackSlotUses(uses)}
	report.Memory, report.FreeMemory = Memory()
	return report
}
