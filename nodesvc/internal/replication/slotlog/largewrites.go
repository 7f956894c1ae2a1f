package slotlog

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// largeWrites holds the writes that append a large record. The writes of other slots need not wait for all of its bytes: these go into a
// file meanwhile. Later writes of the same slot wait until the record is complete.
type largeWrites struct {
	inOrder  []*largeWrite
	bySlot   map[api.Slot]*largeWrite
	hadLarge bool // the last batch
}

type largeWrite struct {
	*write
	behind []*write // of the same slot
}

func (l *largeWrites) isEmpty() bool { return len(l.inOrder) == 0 }

// firstReady returns the position of the first write that does not wait for its files, or -1.
func (l *largeWrites) firstReady() int {
	return slices.IndexFunc(l.inOrder, func(w *largeWrite) bool { return w.pointers != nil })
}

// next returns the writes of the next batch: those that were queued, except for large ones and those behind them. Every other
// batch also has the first large one whose files are written: what waited for that need not wait for the next one too.
func (l *largeWrites) next(queued []*write) (batch []*write) {
	batch = l.withoutLarge(queued)
	ready := l.firstReady()
	if ready < 0 {
		return batch
	}
	l.hadLarge = !l.hadLarge || len(batch) == 0
	if !l.hadLarge {
		return batch
	}
	first := l.inOrder[ready]
	l.inOrder = slices.Delete(l.inOrder, ready, ready+1)
	delete(l.bySlot, first.slot)
	return append(append(batch, first.write), l.withoutLarge(first.behind)...)
}

func (l *largeWrites) withoutLarge(queued []*write) []*write {
	if l.isEmpty() && !slices.ContainsFunc(queued, func(w *write) bool { return w.hasBlobs }) {
		return queued
	}
	var others []*write
	for _, w := range queued {
		if ahead := l.bySlot[w.slot]; ahead != nil {
			ahead.behind = append(ahead.behind, w)
		} else if w.hasBlobs {
			begun := &largeWrite{write: w}
			l.inOrder, l.bySlot[w.slot] = append(l.inOrder, begun), begun
		} else {
			others = append(others, w)
		}
	}
	return others
}
