package keydir

import (
	"bytes"
	"time"

	"github.com/stead-io/stead/nodesvc/keystate"
)

const (
	// earlyFilesMax is how many early losses a directory remembers, and earlyBytesMax how many of their bytes.
	earlyFilesMax = 1024
	earlyBytesMax = 256 << 10
	// earlyAgeMax is how long it remembers one while deletions go on.
	earlyAgeMax = time.Minute

	reasonEarly = "it was deleted just before other files that no request has deleted"
)

// earlyLosses are the last files whose deletions were replicated because requests seemed to explain them. What follows may yet show that
// they were the beginning of rm -r. Their bytes are in memory, because a view of the store would hold up the purges of all keys.
type earlyLosses struct {
	files   []earlyLoss // the oldest first
	dropped int         // how many of the first ones have given up their contents
	size    int         // of all contents
}

type earlyLoss struct {
	path    string
	size    int64
	at      time.Time
	content inMemory // nil: it is empty, or does not fit
}

// add remembers stored files, and gives up older ones for them.
func (l *earlyLosses) add(files *keystate.Directory, lost []entry) {
	room, now := int64(earlyBytesMax), time.Now()
	for _, e := range lost[:min(len(lost), earlyFilesMax)] {
		loss := earlyLoss{path: e.path, size: e.size, at: now}
		if content := new(bytes.Buffer); e.size <= room && writeContent(content, files, e) == nil {
			loss.content, room = content.Bytes(), room-e.size
		}
		l.files, l.size = append(l.files, loss), l.size+len(loss.content)
	}
	for l.forget(earlyAgeMax); l.size > earlyBytesMax; l.dropped++ {
		l.size -= len(l.files[l.dropped].content)
		l.files[l.dropped].content = nil
	}
}

// forget forgets the files that are older than an age, or too many.
func (l *earlyLosses) forget(age time.Duration) {
	for len(l.files) > earlyFilesMax || len(l.files) > 0 && time.Since(l.files[0].at) > age {
		l.size, l.dropped = l.size-len(l.files[0].content), max(0, l.dropped-1)
		l.files[0] = earlyLoss{}
		l.files = l.files[1:]
	}
}

// begunAgain returns the stored files that have gone during a request, which has then made smaller ones in their places.
func (c *cut) begunAgain() (files []entry) {
	for name, v := range c.next {
		old := c.index.entries[name].entry
		if !old.kind.hasContent() || !v.kind.hasContent() || v.size >= old.size || c.isRenamed(old) {
			continue
		}
		if t := c.Witness.traceOf(name); t.removal == inRequest && !t.removedAt.IsZero() {
			files = append(files, old)
		}
	}
	return files
}

// keepEarly keeps the first version of each early loss, unless a later one that is as large is among the doubts, which the caller keeps.
// An empty file stands for one whose bytes did not fit.
func (c *cut) keepEarly(doubts map[entry]string) {
	lost, seen := c.early.files, make(map[string]bool)
	if c.early = (earlyLosses{}); !c.host.mayKeep(c.path, len(lost)) {
		return
	}
	batch := c.host.config.Audits.NewBatch()
	defer batch.Flush()
	for _, l := range lost {
		if later := c.index.entries[l.path].entry; seen[l.path] || doubts[later] != "" && later.size >= l.size {
			continue
		}
		seen[l.path] = true
		loser := c.host.loserAt(c.path, l.path, l.size)
		if int64(len(l.content)) < l.size {
			batch.ReportLost(loser, reasonEarly)
		} else {
			loser.Before = l.content
			batch.Keep(loser, reasonEarly, remedyDoubt)
		}
	}
}

// inMemory is a file as one page. It implements dbfile.Content.
type inMemory []byte

func (m inMemory) PageSize() int                       { return len(m) }
func (m inMemory) PageCount() uint32                   { return 1 }
func (m inMemory) ReadPage(_ uint32, dst []byte) error { copy(dst, m); return nil }
