package keystate

import "github.com/stead-io/stead/nodesvc/internal/store/slotstore"

// reclaimSizeMin is how many bytes of programs' files are deleted before the store is asked to free their space. Each time it writes a
// tiny table, which it then merges with large ones, so a deleted session file would cost megabytes. Less waits for its slot's purge.
const reclaimSizeMin = 4 << 20

// reclaim has the disk space freed of so many bytes that the record has deleted.
func (a *applier) reclaim(bytes int64) {
	if a.store.isReclaimDue(a.name, bytes) {
		a.store.Reclaim()
	}
}

// isReclaimDue counts bytes that were deleted of a file. A database, and the index that goes with its key, do not wait for more.
func (s *Store) isReclaimDue(name Name, bytes int64) bool {
	mayWait := name.IsInDirectory() && !name.isIndex()
	unreclaimed := s.unreclaimed.Add(bytes)
	if mayWait && unreclaimed < reclaimSizeMin {
		return false
	}
	s.unreclaimed.Store(0)
	return true
}

// deferPurge lets the purge wait for what a batch deletes of a directory's files. The deletion of the index ends the whole directory, and
// has its slot purged soon.
func (a *applier) deferPurge(batch slotstore.Batch) {
	endsDirectory := a.name.isIndex() && a.record.kind == databaseDeleted
	if a.name.IsInDirectory() && !endsDirectory {
		batch.PurgeLater()
	}
}

func (n Name) isIndex() bool { return n.File == indexFile }

var indexFile = fileName(0, nil, Index).File

func (c content) size() int64 { return int64(c.pageCount) * int64(c.pageSize) }
