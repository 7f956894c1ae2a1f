package keyfiles

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Requests may seem to explain the first deletions of a slow rm -r of the root. So the keeper remembers the files that were deleted in the
// last localdirs.ReturnWindow, and sets them aside if the root proves gone. They are in memory, so that the store purges them as soon as ever.
const (
	// Limit (sqlite): the files that can be put back after the whole directory of --files was deleted.
	rememberedFilesMax = 10_000
	// Limit (sqlite): the total size of the files that can be put back after the whole directory of --files was deleted.
	rememberedBytesMax = 32 << 20
	// Of a larger file, only the name is remembered.
	// Limit (sqlite): the size of one file that can be put back after the whole directory of --files was deleted.
	rememberedSizeMax = 2 << 20
)

// deletedFile is a file that the replicas have lost.
type deletedFile struct {
	key, path string
	size      int64
	at        time.Time
	content   onePage // nil: it did not fit
}

// lastDeleted has such files, the oldest first. The zero value has none.
type lastDeleted struct {
	mu    sync.Mutex
	files []deletedFile
	bytes int // of their contents
}

func (l *lastDeleted) add(f deletedFile) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files = append(l.files, f)
	l.bytes += len(f.content)
	for len(l.files) > rememberedFilesMax || l.bytes > rememberedBytesMax {
		l.bytes -= len(l.files[0].content)
		l.files[0] = deletedFile{}
		l.files = l.files[1:]
	}
}

// forget removes some files, and returns them.
func (l *lastDeleted) forget(matches func(deletedFile) bool) (forgotten []deletedFile) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files = slices.DeleteFunc(l.files, func(f deletedFile) bool {
		if !matches(f) {
			return false
		}
		forgotten = append(forgotten, f)
		l.bytes -= len(f.content)
		return true
	})
	return forgotten
}

func (l *lastDeleted) forgetKey(key []byte) {
	l.forget(func(f deletedFile) bool { return f.key == string(key) })
}

// remember is called before the replicas lose some of the key's files.
func (k *key) remember(removed []dirstore.Entry) {
	stored, err := k.keeper.config.Store.Directory(k.slot(), []byte(k.name))
	if err != nil {
		return // the deletion fails too
	}
	defer stored.Close()
	room := int64(rememberedBytesMax)
	for _, e := range removed[:min(len(removed), rememberedFilesMax)] {
		if !e.Kind.HasContent() {
			continue
		}
		f := deletedFile{key: k.name, path: e.Path, size: e.Size, at: time.Now()}
		var content bytes.Buffer
		if e.Size <= min(room, rememberedSizeMax) && dirstore.WriteContent(&content, stored, e) == nil {
			f.content = content.Bytes()
			room -= e.Size
		}
		k.keeper.lastDeleted.add(f)
	}
}

// keepLastDeleted sets the first version of each remembered file aside. An empty file stands for one that did not fit.
func (k *Keeper) keepLastDeleted() {
	const reason = "it was deleted just before the directory of all keys vanished"
	batch := k.audits.NewBatch()
	defer batch.Flush()
	isKept := make(map[string]bool)
	for _, f := range k.lastDeleted.forget(func(deletedFile) bool { return true }) {
		loser := k.dirs.Local.LoserAt(k.config.Pattern.path(f.key), f.path, f.size)
		switch {
		case isKept[loser.Path]:
		case int64(len(f.content)) < f.size:
			batch.ReportLost(loser, reason)
		default:
			loser.Before = f.content
			batch.Keep(loser, reason, "find out what has removed the directory")
		}
		isKept[loser.Path] = true
	}
}

// onePage is a whole file as dbformat.Content.
type onePage []byte

func (p onePage) PageSize() int     { return len(p) }
func (p onePage) PageCount() uint32 { return 1 }

func (p onePage) ReadPage(_ uint32, dst []byte) error {
	copy(dst, p)
	return nil
}
