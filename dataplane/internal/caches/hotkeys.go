package caches

import (
	"sync/atomic"
	"time"
)

const (
	// spreadFactor says how far a hot key is spread: each of its nodes gets at most 1/spreadFactor of a node's mean load from it. Only
	// keys with more than that have copies, which is why the hit ratio holds.
	spreadFactor = 20
	// periodLength is the time for which one sketch counts. A share is that of the present period and the one before.
	periodLength = 5 * time.Second
	// readsPerCopy is how many reads each copy of a key must get in those two periods: 10 to 20 a second. Each copy costs a fetch.
	readsPerCopy = 100
	// rowLength is the number of counters in each row of a sketch. Other keys add about 1/rowLength of all reads to those of a key.
	rowLength = 1 << 14
)

// hotKeys estimates the share of each key among the recent reads, without a lock.
type hotKeys struct {
	period atomic.Pointer[period]
}

type period struct {
	began           time.Time
	present, former *sketch
}

// sketch is a count-min sketch (Cormode and Muthukrishnan, 2005) with two rows.
type sketch struct {
	total atomic.Uint64
	rows  [2][rowLength]atomic.Uint32
}

// copies counts a read of a key, and returns over how many nodes the key is spread. Clients do not know the hash key, so they cannot make
// one key count for another.
func (h *hotKeys) copies(hash uint64, nodes int, now time.Time) int {
	p := h.periodAt(now)
	i, j := hash%rowLength, hash/rowLength%rowLength
	reads := uint64(min(p.present.rows[0][i].Add(1)+p.former.rows[0][i].Load(), p.present.rows[1][j].Add(1)+p.former.rows[1][j].Load()))
	total := p.present.total.Add(1) + p.former.total.Load()
	reads -= min(reads, 2*total/rowLength)
	if reads < 2*readsPerCopy {
		return 1
	}
	return int(min(reads/readsPerCopy, 1+spreadFactor*reads*uint64(nodes)/total))
}

func (h *hotKeys) periodAt(now time.Time) *period {
	last := h.period.Load()
	if last != nil && now.Sub(last.began) < periodLength {
		return last
	}
	next := &period{began: now, present: new(sketch)}
	if last != nil && now.Sub(last.began) < 2*periodLength {
		next.former = last.present
	} else {
		next.former = new(sketch)
	}
	h.period.CompareAndSwap(last, next)
	return h.period.Load()
}
