// Package rewrite decides what a cut does with a file that a program is rewriting in place. It reads no file: its callers find the facts,
// inside and outside of an image's volumes.
//
// A program rewrites a file when it truncates the file, writes it, and closes it. Until then, the store has the only whole version. So a
// cut first waits for the close, and then goes on without the file. Only a cut that an unsafe request needs takes the file, because the
// request may have written it. The store then retains the whole version like a deleted file.
//
// Some programs keep a file open for good, and a cut that left such a file out would mix two moments. Linux does not report a truncation
// as such, so the descriptor has to tell the two apart:
//
//	the file                                            is unfinished
//	was just opened, and only for writing               until it is closed
//	can also be read, or was kept open before           while it grows, or while it is empty after its opening
//	was kept open with O_APPEND, or is of a database    never
//
// The end of a program closes its files too. So after the stop signal, a close does not finish a file that was unfinished before it.
// Nor does it finish one that the program has kept rewriting until then, and that now has only the beginning of its stored bytes.
package rewrite

import (
	"os"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// cheapSizeMax is up to which size a file is sent again as a whole on a mere suspicion, so that the store can retain its former pages.
// Limit (programs): the size up to which replicas retain the former version of an open file that has lost less than half of its bytes.
const cheapSizeMax = 1 << 20

// Action is what a cut does with a file.
type Action uint8

// Actions.
const (
	Take   Action = iota
	Retain        // Take, and the store retains the version that it had
	Wait          // the next pass looks again
	Leave         // the store keeps its version at the path
)

// File is what a pass has found at a path.
type File struct {
	Stamp      filestat.Stamp
	StoredSize int64

	IsOpen        bool // for writing
	IsOverwritten bool // it lacks some of the stored bytes
	IsAllNew      bool // and has kept none of the stored pages
	IsReplaced    bool // it is another file than the one that the store has at its path
	IsOfDatabase  bool // it is of no use unless it is of the same moment as the files beside it
	IsCutOff      bool // the program has rewritten it just before the stop signal, and only its beginning is left
}

func (f File) isShorter() bool { return f.Stamp.Size < f.StoredSize }

func (f File) isCheap() bool { return f.Stamp.Size <= max(cheapSizeMax, f.StoredSize/2) }

// Cut is the occasion on which a file is looked at.
type Cut struct {
	Now time.Time
	// MayLeave says that no unsafe request needs the cut.
	MayLeave bool
	// IsFirst says that what is open now stays open.
	IsFirst bool
	// IsStopping says that the program has got its stop signal. HasEnded says that none runs, and HasEndedWell that its status was 0.
	IsStopping, HasEnded, HasEndedWell bool
	// OpenFlags returns the access mode and O_APPEND of the program's descriptors for an inode, if it finds any. It may be nil.
	OpenFlags func(inode uint64) (flags int, isKnown bool)
}

func (c Cut) mayLeave(f File) bool { return c.MayLeave && !c.IsFirst && !f.IsReplaced }

func (c Cut) isFresh(stamp filestat.Stamp) bool {
	return c.Now.Sub(time.Unix(0, stamp.Changed)).Abs() < filestat.Patience
}

func (c Cut) flagsOf(f File) (flags int, isKnown bool) {
	if c.OpenFlags == nil {
		return 0, false
	}
	return c.OpenFlags(f.Stamp.Inode)
}

// Writer is what cuts know about one opening of a file. The zero value has not been looked at.
type Writer struct {
	// IsLasting says that no cut waits for the close.
	IsLasting bool

	isKept    bool      // the program keeps the file open: the store has taken a change from before its close
	since     time.Time // when a cut began to wait for the close
	hasShrunk bool      // below the stored version
	wasLeft   bool      // since the store last took it
	wholeSize int64     // of the version that an unsafe request has replaced with an unfinished one

	// Of the last look.
	seen     filestat.Stamp
	action   Action
	wasFresh bool
	isIdle   bool // it is unfinished only because it is empty

	isAbandoned bool
}

// Reopened returns the Writer for a file that was closed and opened again between two looks, as a journal is after a snapshot.
func (w *Writer) Reopened() Writer { return Writer{isKept: w.isKept} }

// Decide returns what a cut does with the file.
func (w *Writer) Decide(f File, cut Cut) Action {
	w.IsLasting = w.IsLasting || cut.IsFirst || cut.HasEnded
	w.isKept = w.isKept || cut.IsFirst || f.IsReplaced
	isKeptEmpty := w.isIdle && cut.HasEndedWell
	isAbandoned := w.isAbandoned && !isKeptEmpty || f.IsCutOff && !f.IsOfDatabase
	switch {
	case !f.IsOverwritten:
		w.isKept = w.isKept || f.Stamp.Size > f.StoredSize
		w.action, w.hasShrunk, w.wasLeft = Take, false, false
	case isAbandoned && cut.mayLeave(f):
		w.action, w.isAbandoned = Leave, true
	case f.IsOpen && !cut.HasEnded:
		w.action = w.decideOpen(f, cut)
	default:
		w.action = w.decideClosed(f, cut)
	}
	w.seen, w.wasFresh = f.Stamp, cut.isFresh(f.Stamp)
	return w.action
}

// decideClosed retains the stored version if the end of a process may have closed the file.
func (w *Writer) decideClosed(f File, cut Cut) Action {
	mayBeCutOff := w.wasLeft || cut.IsStopping && !f.IsReplaced && f.isCheap()
	if mayBeCutOff && f.isShorter() && !f.IsOfDatabase {
		return Retain
	}
	return Take
}

func (w *Writer) decideOpen(f File, cut Cut) Action {
	w.hasShrunk = w.hasShrunk || f.isShorter()
	if w.since.IsZero() {
		w.since = cut.Now
	}
	if !w.IsLasting && cut.Now.Sub(w.since) <= filestat.Patience {
		return Wait
	}
	hasOutgrown := !w.isKept && f.IsAllNew && f.Stamp.Size > f.StoredSize
	isAfresh := w.hasShrunk || hasOutgrown
	isInDoubt := !w.isKept || cut.mayLeave(f) // otherwise the descriptors are not worth a look
	isUnfinished := isInDoubt && !f.IsOfDatabase && w.isUnfinished(f, cut, isAfresh)
	if isUnfinished && cut.mayLeave(f) {
		w.wasLeft = true
		return Leave
	}
	mayBeRewritten := isAfresh || !w.isKept // a program may overwrite the file first, and cut its end off last
	mayBeHalf := isUnfinished || w.wasLeft || mayBeRewritten && f.isCheap() && !f.IsOfDatabase
	if isUnfinished {
		w.wholeSize = f.StoredSize
	}
	w.IsLasting, w.isKept, w.hasShrunk, w.wasLeft = true, true, false, false
	if mayBeHalf {
		return Retain
	}
	return Take
}

// isUnfinished applies the table in the package's comment to an open file. If its descriptors are unknown, one that was begun
// afresh counts as only written.
func (w *Writer) isUnfinished(f File, cut Cut, isAfresh bool) bool {
	w.isIdle = false
	isResized := !w.isKept && f.Stamp.Size != f.StoredSize
	if !isAfresh && !isResized {
		return false
	}
	flags, isKnown := cut.flagsOf(f)
	isOnlyWritten := flags == os.O_WRONLY || !isKnown && isAfresh
	isLog := w.isKept && flags&os.O_APPEND != 0
	switch {
	case !w.isKept && isOnlyWritten:
		return true
	case !isAfresh || isLog:
		return false
	}
	isChangedInPlace := f.Stamp != w.seen && f.Stamp.Size == w.seen.Size
	grows := cut.isFresh(f.Stamp) && !isChangedInPlace
	w.isIdle = !grows && !w.isKept && f.Stamp.Size == 0
	return grows || w.isIdle
}

// IsHalf reports whether the last look has found the file unfinished, and the store has the version from before.
func (w *Writer) IsHalf() bool { return w.action == Wait || w.action == Leave }

// GoesOn reports whether the program has just written to a file that it rewrites, also if an unsafe request has needed a part of it.
func (w *Writer) GoesOn(now time.Time) bool {
	if w.IsHalf() {
		return w.wasFresh && !w.isAbandoned
	}
	return w.seen.Size < w.wholeSize && Cut{Now: now}.isFresh(w.seen)
}

// NoteStop is called just before the program gets a signal that may end it.
func (w *Writer) NoteStop() { w.isAbandoned = w.IsHalf() }
