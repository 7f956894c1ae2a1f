package sqlite

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// tally counts the events of a database's files, and knows which of them are dealt with.
type tally struct {
	db      *database
	covered eventCounts // the events whose writes are replicated, undone or set aside. It needs the key's turn

	// The Replicator's lock guards these.
	seen eventCounts
	wave *wave // in which the file was last deleted
}

// eventCounts count what the service has done to a database.
type eventCounts struct {
	all        uint64
	writes     uint64 // to any of its files
	answered   uint64 // writes while a request for the key was waiting for its response
	unsafe     uint64 // and one of these was not safe
	unanswered uint64 // writes while none was
	unvisited  uint64 // writes while no request or socket of the key was in the service
	doubtful   uint64 // writes while all such requests were safe or old, like long polls, and there were some for other keys
	attributes uint64 // changes of its mode or times
	renames    uint64 // a file has come to the path, or left it
	removals   uint64 // it has left
	deletions  uint64 // of the file, while the node served the key
}

// note records an event. The Replicator is locked.
func (t *tally) note(suffix string, op dirwatch.Op) {
	d := t.db
	effect := d.activity.Note(suffix, op)
	if effect == dbfile.NoEffect || d.isLocal {
		return
	}
	k := d.key
	if op == dirwatch.Written {
		t.seen.writes++
	}
	if t.seen.all++; effect == dbfile.Write {
		t.countWrite()
	}
	switch {
	case suffix != "":
		d.replicator.watcher.logged[d] = true
	case op == dirwatch.Attributes:
		t.seen.attributes++
	case op == dirwatch.Created:
		t.seen.renames++
	case op == dirwatch.Removed:
		t.seen.renames++
		t.seen.removals++
	}
	// Other events may be those of the sidecar, which creates and removes files without requests.
	if op == dirwatch.Written && effect == dbfile.Write {
		d.replicator.caches.used(k.key)
		if len(d.replicator.backlog.visited) == 0 && k.slot.tenure.phase < phaseArrived {
			k.rounds.lastJob = time.Now()
		}
	}
	k.rounds.changed(effect == dbfile.Write)
}

// countWrite counts a write by the requests that may have made it. The Replicator is locked.
func (t *tally) countWrite() {
	d := t.db
	k := d.key
	if k.answering == 0 {
		if t.seen.unanswered++; len(k.visits) == 0 {
			t.seen.unvisited++
		}
		return
	}
	if t.seen.answered++; k.changing > 0 {
		t.seen.unsafe++
	}
	if len(d.replicator.backlog.visited) > 1 && (k.changing == 0 || time.Since(k.lastEntered) > answerWait) {
		t.seen.doubtful++
	}
}

func (t *tally) soFar() eventCounts {
	d := t.db
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return t.seen
}

// cover says that the writes of these events need nothing more, except those of a transaction that is still open.
func (t *tally) cover(events eventCounts) {
	d := t.db
	if d.file != nil && d.file.IsWriting() {
		events.answered, events.unsafe = t.covered.answered, t.covered.unsafe
		events.unanswered, events.unvisited = t.covered.unanswered, t.covered.unvisited
	}
	t.covered = events
	if d.warned[warnedOfDelay] {
		d.resolve()
	}
}

func (d *database) hasWritesOfJob() bool {
	return d.events.soFar().unvisited != d.events.covered.unvisited
}

// hasOnlyFailedWrites reports whether there are writes that are not replicated, and requests for the key were waiting for their responses
// at all of them.
func (t *tally) hasOnlyFailedWrites() bool {
	r := t.db.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	now, before := t.seen, t.covered
	return now.answered != before.answered && now.unanswered == before.unanswered && now.doubtful == before.doubtful && !r.backlog.crossesKeys
}
