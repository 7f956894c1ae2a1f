package memorystate

import "sync/atomic"

// Stats counts what has happened since New.
type Stats struct {
	Changes uint64 // states and records that were replicated
	Bytes   uint64 // of these
	Undone  uint64 // times that a change was undone
	Loads   uint64 // times that the service got a state
}

type counters struct{ changes, bytes, undone, loads atomic.Uint64 }

// Stats returns the counters.
func (s *States) Stats() Stats {
	return Stats{Changes: s.count.changes.Load(), Bytes: s.count.bytes.Load(), Undone: s.count.undone.Load(), Loads: s.count.loads.Load()}
}
