package dbfile

import "github.com/stead-io/stead/nodesvc/internal/state/dirwatch"

// In its default mode, SQLite commits with these events: it writes a journal, writes the database, closes the journal, and deletes it.

// journalPhase is how far a transaction has come in that order.
type journalPhase uint8

const (
	journalUnused  journalPhase = iota
	journalKept                 // it was written and closed, and the database was not written
	journalWritten              // and the database is not
	journalInUse                // the database is written too
	journalClosed               // after that
)

// journalMoments are the moments of rollback journals.
type journalMoments struct {
	phase     journalPhase
	isAwaited bool // a File has created the journal, and nothing has written it

	removal uint64 // it also identifies the next journal
	end     uint64 // a removal that has ended a transaction

	commit      uint64 // one that has ended a transaction which has written the database
	commitAfter uint64 // the removal before that one
	// gap is an event out of order, or the commit before the last one. The last journal does not name all writes since before a gap.
	gap uint64
}

// noteJournal records an event of the journal.
func (j *journalMoments) noteJournal(op dirwatch.Op, now uint64) {
	j.isAwaited = j.isAwaited && (op == dirwatch.Attributes || op == dirwatch.Closed)
	switch {
	case op == dirwatch.Removed:
		j.noteRemoval(now)
	case op == dirwatch.Closed && j.phase == journalInUse:
		j.phase = journalClosed
	case op == dirwatch.Closed && j.phase == journalWritten:
		j.phase = journalKept
	case op == dirwatch.Written && j.phase < journalWritten:
		j.phase = journalWritten
	case op == dirwatch.Written && j.phase == journalClosed, op == dirwatch.Created && j.phase != journalUnused:
		j.gap = now
	}
}

func (j *journalMoments) noteRemoval(now uint64) {
	switch j.phase {
	case journalKept:
		j.end = now
	case journalWritten, journalInUse:
		j.gap = now
	case journalClosed:
		j.gap = max(j.gap, j.commit)
		j.end = now
		j.commit = now
		j.commitAfter = j.removal
	}
	j.phase = journalUnused
	j.removal = now
}

// noteWrite records a write to the database.
func (j *journalMoments) noteWrite(now uint64) {
	if j.phase == journalWritten || j.phase == journalInUse {
		j.phase = journalInUse
	} else {
		j.gap = now
	}
}

// areDeleted reports whether the last transaction has deleted its journal, and nothing else has deleted one since.
func (j journalMoments) areDeleted() bool {
	return j.end == j.removal && j.end > j.gap
}
