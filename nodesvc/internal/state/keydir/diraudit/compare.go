package diraudit

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// compare compares the next part of a path with the store, and reports whether it was the last one.
func (s *step) compare(name string) (isDone bool, err error) {
	if s.isAsAudited(name) {
		return true, nil
	}
	s.left -= pathCost
	wanted, isStored := s.dir.Index.Entries[name]
	base, suffix := dirstore.SplitBeside(name)
	isBeside := suffix != "" && s.dir.Index.Entries[base].Kind == dirstore.KindDatabase
	info, err := s.dir.Root.Lstat(name)
	isOmitted := err == nil && info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || isOmitted
	switch {
	case s.dir.Local.Config.Exclude.Have(name), !isStored && (isMissing || isBeside):
		return true, nil
	case isMissing:
		return false, &audit.Difference{What: "it is gone, and the replicas have it"}
	case err != nil:
		return false, err
	case info.IsDir() && (name == "." || wanted.Kind == dirstore.KindDirectory):
		return true, s.listUnknown(name)
	case info.Mode().IsRegular() && wanted.Kind.HasContent():
		return s.compareFile(wanted.Entry, info)
	}
	target, err := s.dir.Root.Readlink(name)
	if err == nil && s.dir.Local.IsTarget(s.path, target, wanted.Entry) {
		return true, nil
	}
	return false, &audit.Difference{What: "the replicas do not have it"}
}

// listUnknown adds the paths in a directory that the index lacks.
func (s *step) listUnknown(dir string) error {
	file, err := s.dir.Root.OpenDir(dir)
	if err != nil {
		return filestat.IgnoreMissing(err)
	}
	defer file.Close()
	names, err := file.Readdirnames(0)
	for _, name := range names {
		if _, isStored := s.dir.Index.Entries[path.Join(dir, name)]; !isStored {
			s.walk.paths = append(s.walk.paths, path.Join(dir, name))
		}
	}
	return filestat.IgnoreMissing(err)
}

func (s *step) compareFile(wanted dirstore.Entry, info fs.FileInfo) (isDone bool, err error) {
	known := s.dir.Stamps.Files[wanted.Path]
	now := filestat.StampFor(s.dir.Root, wanted, info)
	captured := s.dir.Capture.FileAt(wanted.Path)
	switch {
	case captured.IsAppended && s.dir.IsRunning: // no cut has looked for overwrites yet
		return true, nil
	case info.Mode().Perm() != wanted.Mode:
		return false, &audit.Difference{What: "its permissions differ from those of the replicas"}
	case !s.walk.file.isBegun && known.Standing == audit.Audited && known.Stamp == now && !s.round.IsThorough:
		return true, nil
	case !s.walk.file.isBegun:
		s.walk.file.isBegun = true
		s.walk.file.stamp = now
	}
	if wanted.Kind == dirstore.KindDatabase {
		isDone, err = s.dir.Capture.WithDatabase(wanted.Path, info, func(db *dbfile.File) (bool, error) { return s.compareDatabase(wanted, db) })
	} else {
		isDone, err = s.comparePlain(wanted, info)
	}
	if !isDone {
		return false, err
	}
	known.Standing = audit.Unaudited
	isUnchanged := known.Stamp == s.walk.file.stamp && known.Stamp == now
	if isUnchanged && !s.walk.file.hasSkipped && !captured.IsOpen {
		known.Standing = audit.Audited
	}
	s.dir.Stamps.Files[wanted.Path] = known
	return true, err
}

func (s *step) compareDatabase(wanted dirstore.Entry, db *dbfile.File) (isDone bool, err error) {
	content, err := s.files.File(wanted.ID)
	if err != nil {
		return false, err
	}
	defer content.Close()
	s.left -= min(wanted.Size, audit.StepSize)
	open := func(suffix string) (*os.File, error) { return s.dir.Root.Open(wanted.Path + suffix) }
	isDone, err = s.walk.file.pages.Step(open, content, db)
	_, s.isProven = errors.AsType[*audit.Difference](err)
	if isDone && errors.Is(db.CheckIndex(), dbformat.ErrDamaged) {
		s.dir.Stamps.Distrust(wanted.Path)
		return false, &localdirs.Refusal{Path: wanted.Path, Reason: errors.New("the index of its log hides commits"), Remedy: "check the disk and what else uses the directory"}
	}
	return isDone, err
}

func (s *step) comparePlain(wanted dirstore.Entry, info fs.FileInfo) (isDone bool, err error) {
	if s.walk.file.offset >= wanted.Size {
		if info.Size() != wanted.Size && !s.walk.file.hasSkipped {
			return false, &audit.Difference{What: "its size differs from that of the replicas"}
		}
		return true, nil
	}
	file, err := filestat.OpenUnseen(s.dir.Root, wanted.Path)
	if err != nil {
		return false, errors.Join(audit.ErrLater, err)
	}
	defer file.Close()
	s.dir.Capture.IgnoreOpen(wanted.Path, file)
	content, err := s.files.File(wanted.ID)
	if err != nil {
		return false, err
	}
	defer content.Close()
	sparse := filestat.WithoutHoles(file, s.walk.file.offset, s.walk.file.offset+audit.StepSize, wanted.Size)
	return false, s.comparePages(sparse, content, wanted.Size)
}

// comparePages compares as many pages of a plain file as the step has room for.
func (s *step) comparePages(file io.ReaderAt, stored dbformat.Content, fileSize int64) error {
	pageSize := int64(stored.PageSize())
	is := make([]byte, pageSize)
	shouldBe := make([]byte, pageSize)
	for s.walk.file.offset < fileSize && s.left > -pathCost {
		size := min(pageSize, fileSize-s.walk.file.offset)
		number := uint32(s.walk.file.offset/pageSize) + 1
		if err := errors.Join(filestat.ReadAt(file, is[:size], s.walk.file.offset), stored.ReadPage(number, shouldBe)); err != nil {
			return err
		}
		if !bytes.Equal(is[:size], shouldBe[:size]) {
			return &audit.Difference{What: "its bytes differ from those of the replicas"}
		}
		s.walk.file.offset += pageSize
		s.left -= pageSize
	}
	return nil
}
