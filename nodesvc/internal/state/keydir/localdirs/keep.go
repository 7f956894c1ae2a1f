package localdirs

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const remedyDoubt = "if that was not the program's doing, check the disk and what else uses the directory"

// Keep keeps stored files of the directory at a path, each for its reason.
func (s *Set) Keep(dir string, files *keystate.Directory, reasons map[dirstore.Entry]string) {
	if !s.mayKeep(dir, len(reasons)) {
		return
	}
	batch := s.Config.Audits.NewBatch()
	defer batch.Flush()
	for e, reason := range reasons {
		loser := s.LoserAt(dir, e.Path, e.Size)
		before, done := dirstore.PagesOf(files, e)
		loser.Before = before
		loser.IsWhole = true
		batch.Keep(loser, reason, remedyDoubt)
		done()
	}
}

// mayKeep reports whether there is room for copies of so many files of a directory, and logs if there is not.
func (s *Set) mayKeep(dir string, count int) bool {
	if count == 0 || s.Config.Audits.HasRoom(s.LoserAt(dir, ".", 0).Name) {
		return true
	}
	s.Config.Logger.Warn("changes that may be damage are replicated without a copy, because too much is set aside; delete the copies",
		"path", dir, "files", count)
	return false
}

// ReportVanished tells the operator of a file that the directory at a path has lost, and the replicas have.
func (s *Set) ReportVanished(dir, name, reason string) {
	if s.IsShared() {
		s.Config.Audits.ReportVanished(s.LoserAt(dir, name, 0), reason)
		return
	}
	s.Config.Audits.ReportVanishedOfProgram(s.LoserAt(dir, name, 0), reason)
}

// LoserAt describes a file in the directory at a path, without its pages.
func (s *Set) LoserAt(dir, name string, size int64) audit.Loser {
	full := filepath.Join(dir, name)
	return audit.Loser{Path: full, Name: strings.TrimPrefix(full, s.Config.Root+"/"), Life: s.LifeAt(filepath.Dir(dir)), Size: size}
}

// KeepReplaced keeps all of some stored files that others are about to replace. After an error, they must stay.
func (s *Set) KeepReplaced(dir string, files *keystate.Directory, replaced ...dirstore.Entry) error {
	for _, e := range replaced {
		pages, done := dirstore.PagesOf(files, e)
		if pages == nil && e.Size > 0 {
			return fmt.Errorf("cannot read the pages of %s", e.Path)
		}
		loser := s.LoserAt(dir, e.Path, e.Size)
		loser.Before = pages
		err := s.Config.Audits.KeepReplaced(loser)
		done()
		if err != nil {
			return err
		}
	}
	return nil
}

// Owner says which of the files that were set aside are from a key's directory.
func (s *Set) Owner(slot api.Slot, key []byte) filewarnings.Owner {
	owner := filewarnings.Owner{Path: s.DataOf(slot, key) + "/"}
	if strings.HasPrefix(owner.Path, s.Config.Root+"/") {
		owner.Root = s.Config.Root + "/"
	}
	return owner
}
