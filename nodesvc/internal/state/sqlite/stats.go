package sqlite

import (
	"iter"
	"sync/atomic"
)

// counters count what a Replicator has done.
type counters struct {
	records, bytes, undone, placed atomic.Uint64
}

// Stats are the values of metrics.
type Stats struct {
	Records uint64 // records of changed pages that were replicated
	Bytes   uint64 // in these records
	Undone  uint64 // how often writes were undone because they could not be replicated
	Placed  uint64 // how often the databases of a key were put in place
	Open    uint64 // databases whose files are open now
}

// Stats returns what the Replicator has done since it was opened.
func (r *Replicator) Stats() Stats {
	return Stats{
		Records: r.stats.records.Load(), Bytes: r.stats.bytes.Load(), Undone: r.stats.undone.Load(), Placed: r.stats.placed.Load(),
		Open: uint64(r.openCount.Load()),
	}
}

// counted counts the records that are replicated, and sets sent if there are any.
func (c *counters) counted(records iter.Seq2[[]byte, error], sent *bool) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for record, err := range records {
			if err == nil {
				*sent = true
				c.records.Add(1)
				c.bytes.Add(uint64(len(record)))
			}
			if !yield(record, err) {
				return
			}
		}
	}
}
