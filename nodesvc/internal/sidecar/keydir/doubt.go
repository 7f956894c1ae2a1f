package keydir

import (
	"bytes"
	"maps"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/keystate"
)

const (
	remedyDoubt = "if that was not the program's doing, check the disk and what else uses the directory"
	// earlyMax is how many bytes of the first files of a series of deletions stay in memory.
	earlyMax = 256 << 10
)

// refuseDamaged returns the Refusal of a file with a difference that no write explains. The next placement sets the file aside.
func (c *cut) refuseDamaged(name string, reason error) error {
	c.distrust(name)
	c.swapUnanswered(name) // so that no undo discards it
	c.damage = &Refusal{name, reason, "check the disk and what else uses the directory; change a database only with SQLite"}
	return c.damage
}

// distrust gives a file a stamp that fits none.
func (d *Directory) distrust(name string) {
	known := d.stamps.files[name]
	d.stamps.set(name, stamped{stamp: stamp{inode: known.inode, size: sizeUnread, changed: known.changed}})
	d.stamps.flush()
}

// keepDoubted keeps what the replicas have of the files that the cut changes although that may be damage, and tells the operator.
func (c *cut) keepDoubted() error {
	doubts := make(map[entry]string)
	for _, v := range c.next {
		if base := c.index.entries[v.basePath].entry; v.doubt != "" && base.kind.hasContent() && v.tag != base.tag {
			doubts[base] = v.doubt
		}
	}
	if len(doubts)+len(c.deletion.files) == 0 {
		return nil
	}
	files, err := c.host.config.Store.Directory(c.slot, c.key)
	if err != nil {
		return err
	}
	defer files.Close()
	for _, e := range c.deletion.files {
		if c.deletion.isDoubtful {
			doubts[e] = reasonDeleted
		} else {
			c.series.early.add(files, e)
		}
	}
	if c.deletion.isDoubtful && c.deletion.isMany && c.host.hasRoom(c.path) {
		c.keepEarly()
	}
	maps.DeleteFunc(doubts, func(e entry, _ string) bool { return c.kept[e] })
	c.host.keep(c.path, files, doubts)
	for e := range doubts {
		c.kept[e] = true
	}
	return nil
}

// keep keeps stored files of the directory at a path, each for its reason.
func (h *Host) keep(dir string, files *keystate.Directory, reasons map[entry]string) {
	if len(reasons) > 0 && !h.hasRoom(dir) {
		h.config.Logger.Warn("changes that may be damage are replicated without a copy, because too much is set aside; delete the copies",
			"path", dir, "files", len(reasons))
		return
	}
	for e, reason := range reasons {
		loser := h.loserAt(dir, e.path, e.size)
		before, done := pagesOf(files, e)
		loser.Before, loser.IsWhole = before, true
		h.config.Audits.Keep(loser, reason, remedyDoubt)
		done()
	}
}

func (h *Host) hasRoom(dir string) bool { return h.config.Audits.HasRoom(h.loserAt(dir, ".", 0).Name) }

func (h *Host) loserAt(dir, name string, size int64) audit.Loser {
	full := filepath.Join(dir, name)
	return audit.Loser{Path: full, Name: strings.TrimPrefix(full, h.config.Root+"/"), Size: size}
}

// KeepDeleted keeps the files of a directory that has gone as a whole, unless a request explains that.
func (h *Host) KeepDeleted(key []byte, s *Stored, witness *Witness) {
	var files []entry
	reasons := make(map[entry]string)
	for _, e := range s.index.entries {
		if e.kind.hasContent() {
			files, reasons[e.entry] = append(files, e.entry), reasonDeleted
		}
	}
	if witness.judgeDeletion(files, nil).isDoubtful {
		h.keep(h.config.Locate(key), s.files, reasons)
	}
}

// earlyLosses are the first files of a series of deletions. Requests seemed to explain them, and the series may yet show otherwise.
type earlyLosses struct {
	files map[string]inMemory
	size  int64
}

func (l *earlyLosses) add(files *keystate.Directory, e entry) {
	var content bytes.Buffer
	if len(l.files) >= fewMax || l.size+e.size > earlyMax || e.size == 0 || writeContent(&content, files, e) != nil {
		return
	}
	if l.files == nil {
		l.files = make(map[string]inMemory)
	}
	l.files[e.path], l.size = content.Bytes(), l.size+e.size
}

func (c *cut) keepEarly() {
	for name, content := range c.series.early.files {
		if _, isStored := c.index.entries[name]; !isStored {
			loser := c.host.loserAt(c.path, name, int64(len(content)))
			loser.Before = content
			c.host.config.Audits.Keep(loser, "it was deleted just before other files that no request has deleted", remedyDoubt)
		}
	}
	c.series.early = earlyLosses{}
}

// inMemory is a file as one page. It implements dbfile.Content.
type inMemory []byte

func (m inMemory) PageSize() int                       { return len(m) }
func (m inMemory) PageCount() uint32                   { return 1 }
func (m inMemory) ReadPage(_ uint32, dst []byte) error { copy(dst, m); return nil }
