package replication

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// latencies counts how long updates and reads took since the last call of p99, in four buckets for each power of two of
// microseconds.
type latencies struct {
	buckets [64 * 4]atomic.Uint32
}

func (l *latencies) add(took time.Duration) {
	micros := uint64(max(1, took.Microseconds()))
	power := bits.Len64(micros) - 1
	quarter := micros << 2 >> power & 3
	l.buckets[power*4+int(quarter)].Add(1)
}

// p99 returns how long 99 of 100 took at most, 0 if there were none, and resets the counts.
func (l *latencies) p99() time.Duration {
	var counts [len(l.buckets)]uint32
	total := uint64(0)
	for i := range counts {
		counts[i] = l.buckets[i].Swap(0)
		total += uint64(counts[i])
	}
	above := total / 100
	for i := len(counts) - 1; i >= 0; i-- {
		if uint64(counts[i]) > above {
			return time.Duration((uint64(4+i%4+1)<<(i/4))>>2) * time.Microsecond
		}
		above -= uint64(counts[i])
	}
	return 0
}
