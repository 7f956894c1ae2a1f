package sqlite

import (
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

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

// noteEvent records an event. The Replicator is locked.
func (d *database) noteEvent(suffix string, op dirwatch.Op) {
	effect := d.activity.Note(suffix, op)
	if effect == dbfile.NoEffect || d.isLocal {
		return
	}
	k := d.key
	if op == dirwatch.Written {
		d.events.writes++
	}
	d.events.all++
	if effect == dbfile.Write {
		d.countWrite()
	}
	switch {
	case suffix != "":
		d.replicator.logged[d] = true
	case op == dirwatch.Attributes:
		d.events.attributes++
	case op == dirwatch.Created:
		d.events.renames++
	case op == dirwatch.Removed:
		d.events.renames++
		d.events.removals++
	}
	// Other events may be those of the sidecar, which creates and removes files without requests.
	if op == dirwatch.Written && effect == dbfile.Write {
		d.replicator.caches.used(k.key)
	}
	var writes crosswrites.Writes
	isOwn := op != dirwatch.Written && (d.isCreating || d.activity.IsOwn())
	if effect == dbfile.Write && !isOwn {
		writes = d.replicator.crossWrites.Note(crosswrites.Write{Key: string(k.key), HasData: op == dirwatch.Written, IsKnown: d.isKnown})
	}
	k.noteChange(effect == dbfile.Write, writes)
}

// isKnown implements crosswrites.Write.IsKnown. An offered file does not count, because its key's node may yet refuse it. The Replicator is
// locked.
func (d *database) isKnown() bool {
	if e, isKnown := d.entry(); isKnown {
		return !e.IsStray && !e.IsOffered
	}
	return slices.Contains(d.replicator.foreign[string(d.name.Key)], d.name.File)
}

// countWrite counts a write by the requests that may have made it. The Replicator is locked.
func (d *database) countWrite() {
	k := d.key
	if k.answering == 0 {
		if d.events.unanswered++; len(k.visits) == 0 {
			d.events.unvisited++
		}
		return
	}
	if d.events.answered++; k.changing > 0 {
		d.events.unsafe++
	}
	if len(d.replicator.visited) > 1 && (k.changing == 0 || time.Since(k.lastEntered) > answerWait) {
		d.events.doubtful++
	}
}

func (d *database) eventsSoFar() eventCounts {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return d.events
}

// cover says that the writes of these events need nothing more, except those of a transaction that is still open.
func (d *database) cover(events eventCounts) {
	if d.file != nil && d.file.IsWriting() {
		events.answered, events.unsafe = d.covered.answered, d.covered.unsafe
		events.unanswered, events.unvisited = d.covered.unanswered, d.covered.unvisited
	}
	d.covered = events
	if d.warned[warnedOfDelay] {
		d.resolve()
	}
}

func (d *database) hasWritesOfJob() bool {
	return d.eventsSoFar().unvisited != d.covered.unvisited
}

// hasOnlyFailedWrites reports whether there are writes that are not replicated, and requests for the key were waiting for their responses
// at all of them.
func (d *database) hasOnlyFailedWrites() bool {
	r := d.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	now, before := d.events, d.covered
	return now.answered != before.answered && now.unanswered == before.unanswered && now.doubtful == before.doubtful && !r.crossesKeys
}
