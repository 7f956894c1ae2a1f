package archive

import (
	"cmp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// lineEpochsMax is how many epochs a line remembers. Uploads from before those are ignored.
const lineEpochsMax = 16

// LineID identifies a line among those of its slot, and orders them.
type LineID struct {
	Epoch  api.Epoch `json:"epoch"`  // in which the primary that began the line served the slot
	Number uint64    `json:"number"` // from 1; higher for each line that it begins in the epoch
}

// Compare returns -1, 0 or 1.
func (l LineID) Compare(other LineID) int {
	return cmp.Or(cmp.Compare(l.Epoch, other.Epoch), cmp.Compare(l.Number, other.Number))
}

// Line is an unbroken history of a slot: a base, and all records from Begin to End.
type Line struct {
	ID     LineID    `json:"id"`
	Begin  Position  `json:"begin"`
	End    Position  `json:"end"`
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"` // the latest time of a record, or Began
	Reason string    `json:"reason,omitempty"`
	Whole  bool      `json:"whole,omitempty"`
	// Epochs has the first record of the last epochs after Begin, without a digest.
	Epochs []Position `json:"epochs,omitempty"`

	Chunks     uint64 `json:"chunks,omitempty"`   // of the base, that have arrived
	IsComplete bool   `json:"complete,omitempty"` // all have
	// Completed is the catalog's Clock at that time.
	Completed time.Time `json:"completed,omitzero"`
	// IsBroken says that a record has ended the line, and IsDamaged that the bucket has lost some of it. The primary begins another one.
	IsBroken  bool `json:"broken,omitempty"`
	IsDamaged bool `json:"damaged,omitempty"`
	// Ahead is a record that has arrived, but does not continue the line: others are missing, or the log has forked. It is zero if there is
	// none. Stalled says since when End has not moved despite it.
	Ahead   Position  `json:"ahead,omitzero"`
	Stalled time.Time `json:"stalled,omitzero"`
}

// Has reports whether the line is known to lead through a position. Logs that have a record of the same epoch and number are equal up to
// that record.
func (l *Line) Has(at Position) bool {
	if at.Seq <= l.Begin.Seq || at.Seq >= l.End.Seq {
		return at.Is(l.Begin) || at.Is(l.End)
	}
	for _, first := range slices.Backward(l.Epochs) {
		if first.Seq <= at.Seq {
			return first.Epoch == at.Epoch
		}
	}
	return false
}

// following returns the records of a segment that continue the line.
func (l *Line) following(s Segment) []Record {
	if l.IsBroken || l.End.Seq < s.After.Seq || l.End.Seq-s.After.Seq >= uint64(len(s.Records)) {
		return nil
	}
	known, before := l.End.Seq-s.After.Seq, s.After
	if known > 0 {
		before = s.Records[known-1].Position
	}
	if !before.Is(l.End) {
		return nil
	}
	return s.Records[known:]
}

// extend adds the next record.
func (l *Line) extend(r Record) {
	if count := len(l.Epochs); count == 0 || l.Epochs[count-1].Epoch != r.Epoch {
		l.Epochs = append(slices.Clone(l.Epochs[max(0, count+1-lineEpochsMax):]), Position{Epoch: r.Epoch, Seq: r.Seq})
	}
	if r.Time.After(l.Ended) {
		l.Ended = r.Time
	}
	l.End, l.IsBroken, l.Stalled = r.Position, r.Effect == Breaks, time.Time{}
}

// lacks reports whether a record shows that the slot's log has gone where the line has not. That of a deposed primary does not.
func (l *Line) lacks(at Position) bool {
	return at.Epoch >= max(l.ID.Epoch, l.End.Epoch) && !l.Has(at) && (at.Seq > l.Begin.Seq || at.Epoch > l.ID.Epoch)
}

// reaches reports whether the slot had no change between the line's last record and the next line, or until now if next is nil.
func (l *Line) reaches(next *Line) bool {
	if next == nil {
		return !l.IsBroken && l.Ahead == Position{}
	}
	return !l.IsBroken && l.End.Is(next.Begin)
}

// lines are the lines of a slot, in the order of their ids. A catalog's lines are replaced, never changed.
type lines []Line

// at returns a line, or nil if there is none with this index.
func (ls lines) at(i int) *Line {
	if i < 0 || i >= len(ls) {
		return nil
	}
	return &ls[i]
}

func (ls lines) newest() *Line { return ls.at(len(ls) - 1) }

func (ls lines) find(id LineID) *Line {
	return ls.at(slices.IndexFunc(ls, func(l Line) bool { return l.ID == id }))
}

// since returns the lines that are needed for the moments from horizon on, and for a rebuild.
func (ls lines) since(horizon time.Time) lines {
	for i, l := range slices.Backward(ls) {
		if l.IsComplete && !l.Began.After(horizon) {
			return ls[i:]
		}
	}
	return ls
}

// gaps returns the times between the first complete line and the newest one to which no key can return.
func (ls lines) gaps(slot api.Slot) (gaps []api.ArchiveGap) {
	hasBegun := false
	for i, l := range ls[:max(0, len(ls)-1)] {
		next, from := &ls[i+1], l.Ended
		if hasBegun = hasBegun || l.IsComplete; !l.IsComplete {
			from = l.Began
		}
		// A record that has broken the line with a known time leaves out only the moments until the next line begins.
		isShort := l.IsBroken && l.End.Is(next.Begin)
		if hasBegun && (!l.IsComplete || !l.reaches(next) && !isShort) {
			gaps = append(gaps, api.ArchiveGap{Slot: slot, From: from, To: next.Began, Reason: next.Reason})
		}
	}
	return gaps
}
