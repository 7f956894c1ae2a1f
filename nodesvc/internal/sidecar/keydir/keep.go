package keydir

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const remedyDoubt = "if that was not the program's doing, check the disk and what else uses the directory"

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

// keepReplaced keeps all of some stored files that others are about to replace. After an error, they must stay.
func (h *Host) keepReplaced(dir string, files *keystate.Directory, replaced ...entry) error {
	for _, e := range replaced {
		pages, done := pagesOf(files, e)
		if pages == nil && e.size > 0 {
			return fmt.Errorf("cannot read the pages of %s", e.path)
		}
		loser := h.loserAt(dir, e.path, e.size)
		loser.Before = pages
		err := h.config.Audits.KeepReplaced(loser)
		done()
		if err != nil {
			return err
		}
	}
	return nil
}

// storedPages is pagesOf for the store as it is now.
func (d *Directory) storedPages(e entry) (pages dbfile.Content, done func()) {
	files, err := d.host.config.Store.Directory(d.slot, d.key)
	if err != nil {
		return nil, func() {}
	}
	pages, closePages := pagesOf(files, e)
	return pages, func() { closePages(); _ = files.Close() }
}
