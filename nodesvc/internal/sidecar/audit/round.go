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
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const (
	// wholeMax is the size up to which all of the store's version is kept when the file wins. Of a larger one, the pages are kept that
	// have changed, up to that size.
	wholeMax = 64 << 20
	// keptMax is how many bytes a process keeps so. After that the files are empty.
	keptMax = 1 << 30
)

// Round is the audit of a file or directory that has writes which none has covered. It lasts from the first write to the last step.
type Round struct {
	// Progress is the keeper's. It is nil at the first step. If a step leaves it nil, the round begins again.
	Progress any
	// IsThorough says that an operator has asked for the round, which then also reads the files that were audited before.
	IsThorough bool

	queue *Queue
	name  keystate.Name

	// The Auditor's lock guards these.
	place      int // among the due rounds; -1: it has ended
	due        time.Time
	since      time.Time // the oldest write that no audit has covered
	began      time.Time // zero: no step was taken
	nextSince  time.Time // the first write after that
	covered    time.Time // when the last round began that has ended
	mayWin     bool
	isAskedFor bool
	differed   []string
	dropped    error // why it has ended without an audit
}

func (r *Round) id() roundID   { return roundID{r.queue, string(r.name.Key), r.name.File} }
func (r *Round) isBegun() bool { return !r.began.IsZero() }

// FileWins counts a difference, and reports whether the store has to become equal to the file, if that is sound. Otherwise the file has
// to be set aside.
func (r *Round) FileWins(path string, standing Standing, d *Difference) bool {
	r.queue.mu.Lock()
	wins := r.mayWin && (!standing.MayRot() || d.IsInLog)
	r.queue.mu.Unlock()
	r.queue.Count(r.name.Key, path, d)
	return wins
}

// MayRot reports whether a difference is taken for a fault of the disk, and not for a write that was missed.
func (s Standing) MayRot() bool { return s == Audited || s == Rested }

// Count counts and logs a difference, and notes it for a Check of the key.
func (a *Auditor) Count(key []byte, path string, d *Difference) {
	a.differences.Add(1)
	a.mu.Lock()
	for _, r := range a.due {
		if r.isAskedFor && bytes.Equal(r.name.Key, key) {
			r.differed = append(r.differed, path)
		}
	}
	a.mu.Unlock()
	a.config.Logger.Error("an audit has found a file that differs from the replicated state", "key", string(key), "path", path, "difference", d.What)
}

// Loser is what the store had of a file before it became equal to it.
type Loser struct {
	Path   string // of the file
	Name   string // its end, for filewarnings.AsideName
	Size   int64
	Before dbfile.Content // nil: the store had no pages
	After  dbfile.Content // nil: it is not known
}

// Healed keeps the loser of a difference that the file has won, and tells the operator. The replicas may take the file only later.
func (r *Round) Healed(d *Difference, loser Loser) {
	config, now := r.queue.config, time.Now()
	warning := api.FileWarning{
		Kind: api.FileHealed, Path: loser.Path, KeptAt: filepath.Join(config.Aside, filewarnings.AsideName(loser.Name, now)), Time: now,
		Reason: d.Error() + ": the sidecar had missed a write to key " + api.Truncate(string(r.name.Key)) + ", and replicates it now",
		Remedy: "find out what writes the file without being seen, or report it as a bug; the copy has what the replicas had, then delete it",
	}
	err := durable.MakeDirectories(config.Aside, 0o700)
	var file *os.File
	if err == nil {
		file, err = os.OpenFile(warning.KeptAt, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err == nil {
		err = errors.Join(r.queue.keep(file, loser), file.Sync(), file.Close())
	}
	if err != nil {
		config.Logger.Warn("cannot keep what the replicas had of a file", "path", loser.Path, "error", err)
	}
	config.Warn(warning)
}

// keep writes pages of the loser at their places.
func (a *Auditor) keep(file io.WriterAt, loser Loser) error {
	if loser.Before == nil {
		return nil
	}
	size := loser.Before.PageSize()
	before, after := make([]byte, size), make([]byte, size)
	for number, left := uint32(1), wholeMax; number <= loser.Before.PageCount() && left > 0 && a.kept.Load() < keptMax; number++ {
		at := int64(number-1) * int64(size)
		if err := loser.Before.ReadPage(number, before); err != nil {
			return err
		}
		if loser.Size > wholeMax && loser.After != nil && loser.After.PageSize() == size && number <= loser.After.PageCount() &&
			loser.After.ReadPage(number, after) == nil && bytes.Equal(before, after) {
			continue
		}
		if _, err := file.WriteAt(before[:min(int64(size), loser.Size-at)], at); err != nil {
			return err
		}
		left -= size
		a.kept.Add(int64(size))
	}
	return nil
}
