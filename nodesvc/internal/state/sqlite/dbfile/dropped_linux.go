package dbfile

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// Only the open connections know of an unsummed commit (wal/unsummed.go). If they end without a checkpoint, the next connection recovers the
// log without that commit and all later ones, although their frames may still be there. This file notices that. The loss counts as damage:
// the requests that wait fail, and the replicated state is put back.

// hasDropped reports whether SQLite has dropped commits of the open log, or will. begun and header are its present headers.
func (w *logs) hasDropped(begun wal.Cursor, header wal.IndexHeader) (bool, error) {
	switch {
	case !w.frames.LacksSums():
		return w.hasDroppedUnread(header)
	case w.activity.unsummed.salt == w.frames.Salt:
		return w.hasDroppedUnindexed(), nil
	case header.IsValid() && begun.Salt == w.frames.Salt: // the index says how many frames count
		return false, nil
	}
	return w.hasDroppedIndexed(), nil
}

// hasDroppedUnindexed reports whether the connection without an index whose commits were read has been killed, and another one has come.
func (w *logs) hasDroppedUnindexed() bool {
	readAt, events := w.activity.unsummed.moment, w.activity.read()
	isClosed := events.logClose > max(readAt, events.logArrival)
	return events.logReuse > readAt || isClosed && w.isSame() && w.hasConnection()
}

// hasDroppedIndexed is the same for connections with an index. The next one empties that index, or does without it.
func (w *logs) hasDroppedIndexed() bool {
	isAbandoned := w.isIndexAbandoned()
	events := w.activity.read()
	if events.recovery > w.indexedAt {
		return true
	}
	return isAbandoned && (events.logWrite > w.readAt || !w.isSame() || w.hasConnection())
}

// hasDroppedUnread reports whether connections with an index have ended since the last read, and have left an unsummed commit.
func (w *logs) hasDroppedUnread(header wal.IndexHeader) (bool, error) {
	events := w.activity.soFar()
	hadIndex := w.header.IsValid() || events.index > w.readAt
	haveEnded := events.recovery > w.readAt || hadIndex && !header.IsValid() && w.isIndexAbandoned()
	if !haveEnded || events.logWrite <= w.readAt {
		return false, nil
	}
	l, err := wal.Begin(w.log)
	if err = cmp.Or(err, l.ReadValid(w.log, func(uint32) {})); err != nil {
		return false, err
	}
	candidates, err := l.Candidates(w.log)
	return slices.ContainsFunc(candidates, func(c wal.Candidate) bool { return c.IsOfLog && c.LacksSums }), err
}

// isIndexAbandoned reports whether the last connection with an index has left that behind. If it closes in order, it first removes the file.
func (w *logs) isIndexAbandoned() bool {
	return w.index.File != nil && !w.isJoined && !dbdisk.IsIndexUsed(w.index.File) && w.index.isAt(w.path+dbpath.IndexSuffix)
}

// hasHiddenWrites reports whether a connection without an index was killed after writes that were not read, and another one has used the
// log. Nothing shows any more whether those writes were commits.
func (w *logs) hasHiddenWrites() bool {
	events := w.activity.soFar()
	if events.lacksIndex() {
		events = w.activity.read()
	}
	return events.hidden > w.readAt
}
