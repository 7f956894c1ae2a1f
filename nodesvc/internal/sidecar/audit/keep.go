package audit

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/filewarnings"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const (
	// keptMax is how many bytes of the store's versions a node keeps. Of a file that does not fit, it keeps the pages that have changed.
	keptMax = 1 << 30
	// keptOfKeyMax keeps a program that deletes files on a timer from taking the room of all other keys.
	keptOfKeyMax = keptMax / 4
)

// Loser is what the store had of a file before it became equal to it.
type Loser struct {
	Path   string         // of the file
	Name   string         // its end, for filewarnings.StoredName
	Size   int64          // negative: the store had no such file
	Before dbfile.Content // nil: the store had no pages
	After  dbfile.Content // nil: it is not known
	// IsWhole has Keep exceed its limit. It is for the files of one deletion, whose room on the disk has just become free: see HasRoom.
	IsWhole bool
}

// Keep keeps the loser, as far as there is room, and tells the operator why the replicas take another version, and what to do about it.
func (a *Auditor) Keep(loser Loser, reason, remedy string) {
	if !loser.IsWhole && a.kept.Load()+loser.Size > keptMax { // the operator may have deleted some
		all, _ := filewarnings.StoredBytes(a.config.Aside, "")
		a.kept.Store(all)
	}
	warning := api.FileWarning{Kind: api.FileHealed, Reason: reason, Remedy: remedy + "; " + remedyPutBack}
	room := keptMax - a.kept.Load()
	if loser.IsWhole {
		room = loser.Size
	}
	if err := a.keep(loser, warning, room); err != nil {
		a.config.Logger.Warn("cannot keep what the replicas had of a file", "path", loser.Path, "error", err)
	}
}

// ReportVanished tells the operator of files that the disk has lost, and the replicas have. An empty file stands for them until the
// operator deletes it.
func (a *Auditor) ReportVanished(loser Loser, reason string) {
	loser.Size = -1 // so that the empty file does not count as a whole copy
	warning := api.FileWarning{Kind: api.FileDamaged, Reason: reason, Remedy: "check the disk and what else uses the directory, then delete the empty copy"}
	_ = a.keep(loser, warning, 0) // it warns also after an error
}

// ReportLost is ReportVanished for a file that the replicas have lost too.
func (a *Auditor) ReportLost(loser Loser, reason string) {
	loser.Size = -1
	const remedy = "an empty copy stands for a file that the node could not keep: take it from the archive or a backup, then delete the copy"
	_ = a.keep(loser, api.FileWarning{Kind: api.FileHealed, Reason: reason, Remedy: remedy}, 0) // it warns also after an error
}

// HasRoom reports whether the node keeps less than it may, in all and from a key's directory. name is the Name of a Loser for that.
func (a *Auditor) HasRoom(name string) bool {
	all, own := filewarnings.StoredBytes(a.config.Aside, name+"/")
	a.kept.Store(all)
	return all < keptMax && own < keptOfKeyMax
}

const remedyPutBack = "the copy has what the replicas had: stead keys put-back KEY puts it back; delete it if it is not needed"

// KeepReplaced keeps all of a file that an operator is about to replace. After an error, the file must stay.
func (a *Auditor) KeepReplaced(loser Loser) error {
	warning := api.FileWarning{Kind: api.FileSetAside, Reason: "an operator has put another version back", Remedy: "delete the copy if it is not needed"}
	return a.keep(loser, warning, loser.Size)
}

// keep writes up to room bytes. The copy gets the name of a whole one only when all of it is on the disk.
func (a *Auditor) keep(loser Loser, warning api.FileWarning, room int64) (err error) {
	pathAt := func(at time.Time, isWhole bool) string {
		return filepath.Join(a.config.Aside, filewarnings.StoredName(loser.Name, at, isWhole))
	}
	at := time.Now()
	for exists(pathAt(at, true)) || exists(pathAt(at, false)) {
		at = at.Add(time.Second)
	}
	warning.Path, warning.KeptAt = loser.Path, pathAt(at, false)
	defer func() { a.config.Warn(warning) }()
	if err := durable.MakeDirectories(a.config.Aside, 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(warning.KeptAt, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	filewarnings.SetOrigin(file, loser.Path)
	written, err := loser.writeTo(file, room)
	a.kept.Add(max(written, filewarnings.StoredBytesMin))
	if err = errors.Join(err, file.Sync(), file.Close()); err == nil && written == loser.Size {
		if err = os.Rename(warning.KeptAt, pathAt(at, true)); err == nil {
			warning.KeptAt = pathAt(at, true)
		}
	}
	return errors.Join(err, durable.SyncNames(a.config.Aside))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// writeTo writes pages at their places: all if there is room for them, otherwise those that have changed.
func (l Loser) writeTo(file io.WriterAt, room int64) (written int64, err error) {
	if l.Before == nil {
		return 0, nil
	}
	size := l.Before.PageSize()
	before, after := make([]byte, size), make([]byte, size)
	for number := uint32(1); number <= l.Before.PageCount() && written < room; number++ {
		if err := l.Before.ReadPage(number, before); err != nil {
			return written, err
		}
		if l.Size > room && l.After != nil && l.After.PageSize() == size && number <= l.After.PageCount() &&
			l.After.ReadPage(number, after) == nil && bytes.Equal(before, after) {
			continue
		}
		at := int64(number-1) * int64(size)
		n, err := file.WriteAt(before[:min(int64(size), l.Size-at)], at)
		if written += int64(n); err != nil {
			return written, err
		}
	}
	return written, nil
}
