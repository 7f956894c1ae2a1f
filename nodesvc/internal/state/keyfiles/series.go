package keyfiles

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// Beside requests that write, a removal of the root has no strays: see removals.go. So a cut also waits for the end of a deletion
// that takes many files of its key, or that has gone on between requests. After that, the root is checked.
const (
	// fewMax is how many files a request can delete without that wait.
	fewMax = 16
	// A deletion has ended when no file has gone for deletionQuiet. A pause of seriesGap ends a series of them.
	deletionQuiet = 250 * time.Millisecond
	seriesGap     = 10 * time.Second
	// A slow rm looks like a service that deletes a file just after each response. But only that service stops while its responses
	// wait. So they wait after probeFirst such deletions, and then each time that there were probeFactor times as many.
	probeFirst  = 2
	probeFactor = 4
)

// series is what the cuts of a key have seen of deletions that follow each other.
type series struct {
	lastAt    time.Time
	waitedAt  time.Time // since when cuts wait for their end
	between   int       // cuts that have deleted files between requests
	nextProbe int
}

// deletion is the stored files that a cut takes from the replicas.
type deletion struct {
	lastAt        time.Time
	isBetween     bool // one has gone between requests
	isMany        bool
	isUnexplained bool
}

func (w *witness) deletionOf(names []string) deletion {
	d := deletion{isMany: len(names) > fewMax*max(1, w.requests())}
	for _, name := range names {
		t := w.traceOf(name)
		if t.Removal != verdict.InRequest {
			d.isBetween = true
			d.isUnexplained = d.isUnexplained || d.isMany || t.Removal == verdict.WhileIdle || t.IsReused
		}
		if t.removedAt.After(d.lastAt) {
			d.lastAt = t.removedAt
		}
	}
	return d
}

// IsDeleting implements keydir.Witness.
func (w *witness) IsDeleting(names []string) bool {
	w.drain()
	return w.series.waits(w.deletionOf(names), time.Now())
}

func (s *series) waits(d deletion, now time.Time) bool {
	if now.Sub(s.lastAt) > seriesGap {
		*s = series{nextProbe: probeFirst}
	}
	s.lastAt = now
	if s.waitedAt.IsZero() {
		s.waitedAt = now
	}
	isProbe := d.isBetween && s.between+1 == s.nextProbe
	isAwaited := d.isUnexplained || d.isMany || isProbe
	mayGoOn := isAwaited && now.Sub(d.lastAt) < deletionQuiet
	if mayGoOn && now.Sub(s.waitedAt) <= ownWaitMax {
		return true
	}
	if !mayGoOn && !d.isUnexplained {
		s.waitedAt = time.Time{}
	}
	if d.isBetween {
		s.between++
	}
	if isProbe {
		s.nextProbe *= probeFactor
	}
	return false
}
