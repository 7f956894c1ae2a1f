package keydir

import (
	"maps"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/keystate"
)

const remedyDoubt = "if that was not the program's doing, check the disk and what else uses the directory"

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
	explained := c.begunAgain()
	for _, e := range c.deletion.files {
		if c.deletion.isDoubtful {
			doubts[e] = reasonDeleted
		} else {
			explained = append(explained, e)
		}
	}
	if len(doubts)+len(explained) == 0 {
		return nil
	}
	files, err := c.host.config.Store.Directory(c.slot, c.key)
	if err != nil {
		return err
	}
	defer files.Close()
	if c.early.add(files, explained); c.deletion.isDoubtful && c.deletion.isMany {
		c.keepEarly(doubts)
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
	if !h.mayKeep(dir, len(reasons)) {
		return
	}
	batch := h.config.Audits.NewBatch()
	defer batch.Flush()
	for e, reason := range reasons {
		loser := h.loserAt(dir, e.path, e.size)
		before, done := pagesOf(files, e)
		loser.Before, loser.IsWhole = before, true
		batch.Keep(loser, reason, remedyDoubt)
		done()
	}
}

// mayKeep reports whether there is room for copies of so many files of a directory, and logs if there is not.
func (h *Host) mayKeep(dir string, count int) bool {
	if count == 0 || h.config.Audits.HasRoom(h.loserAt(dir, ".", 0).Name) {
		return true
	}
	h.config.Logger.Warn("changes that may be damage are replicated without a copy, because too much is set aside; delete the copies",
		"path", dir, "files", count)
	return false
}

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
