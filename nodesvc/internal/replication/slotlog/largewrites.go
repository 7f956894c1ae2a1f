package slotlog

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// largeWrites holds the writes that append a large record. The writes of other slots need not wait for all of its bytes: these go into a
// file meanwhile, or else in pieces, one with each batch. Later writes of the same slot wait until the record is complete.
type largeWrites struct {
	pieceSize int // bytes; 0: the backend writes every record at once
	inOrder   []*largeWrite
	bySlot    map[api.Slot]*largeWrite
	hadPiece  bool // the last batch
}

type largeWrite struct {
	*write
	behind []*write // of the same slot
}

// piece is a part of a record, before the one that is written with its entry.
type piece struct {
	number int
	data   []byte
}

// isLarge reports whether a write has files, or is done in pieces.
func (l *largeWrites) isLarge(w *write) bool {
	return w.hasBlobs || l.pieceSize > 0 && len(w.entries) == 1 && len(w.entries[0].Record) > 2*l.pieceSize
}

func (l *largeWrites) isEmpty() bool { return len(l.inOrder) == 0 }

// firstReady returns the position of the first write that does not wait for its files, or -1.
func (l *largeWrites) firstReady() int {
	return slices.IndexFunc(l.inOrder, func(w *largeWrite) bool { return !w.hasBlobs || w.pointers != nil })
}

// next returns the writes of the next batch: those that were queued, except for large ones and those behind them. Every other
// batch also has the next piece of the first large one: what waited for a piece need not wait for the next one too.
func (l *largeWrites) next(queued []*write) (batch []*write) {
	batch = l.withoutLarge(queued)
	ready := l.firstReady()
	if ready < 0 {
		return batch
	}
	l.hadPiece = !l.hadPiece || len(batch) == 0
	if !l.hadPiece {
		return batch
	}
	first := l.inOrder[ready]
	if w := first.nextPiece(l.pieceSize); w != nil {
		return append(batch, w)
	}
	l.inOrder = slices.Delete(l.inOrder, ready, ready+1)
	delete(l.bySlot, first.slot)
	return append(append(batch, first.write), l.withoutLarge(first.behind)...)
}

func (l *largeWrites) withoutLarge(queued []*write) []*write {
	if l.isEmpty() && (len(queued) == 0 || l.pieceSize == 0) {
		return queued
	}
	var others []*write
	for _, w := range queued {
		if ahead := l.bySlot[w.slot]; ahead != nil {
			ahead.behind = append(ahead.behind, w)
		} else if l.isLarge(w) {
			begun := &largeWrite{write: w}
			l.inOrder, l.bySlot[w.slot] = append(l.inOrder, begun), begun
		} else {
			others = append(others, w)
		}
	}
	return others
}

// nextPiece returns a write of the next piece, or nil if the rest is written with the entry.
func (w *largeWrite) nextPiece(size int) *write {
	record := w.entries[0].Record
	if w.hasBlobs || len(record)-w.inPieces <= size {
		return nil
	}
	next := piece{number: w.inPieces / size, data: record[w.inPieces : w.inPieces+size]}
	w.inPieces += size
	return &write{slot: w.slot, from: w.entries[0].Seq, to: w.entries[0].Seq, piece: &next}
}
