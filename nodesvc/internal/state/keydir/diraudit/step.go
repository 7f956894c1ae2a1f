package diraudit

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

const (
	// pathCost is how many bytes of a step the look at a path counts as.
	pathCost = 4 << 10
	// recallCost is that for a file which Capture.Recall describes.
	recallCost = pathCost / 8
)

// Capture is what an audit needs of the code that it checks.
type Capture interface {
	// Check returns an error if the store has changed without the directory.
	Check() error
	// Unanswered returns a path with a change that no request has made and no cut has replicated, or "".
	Unanswered() string
	// IsChanged reports whether the next cut reads a path for an event, or may.
	IsChanged(name string) bool
	// FileAt says how cuts treat a plain file.
	FileAt(name string) Captured
	// Recall returns what the last listing without a program has said of a file, or nil. It counts only while none runs.
	Recall(name string) fs.FileInfo
	// IgnoreOpen keeps the audit's own open of a file from making a cut read it, which would heal a difference in silence.
	IgnoreOpen(name string, file *os.File)
	// WithDatabase returns the results of compare, which gets the capture of a database.
	WithDatabase(name string, info fs.FileInfo, compare func(*dbfile.File) (isDone bool, err error)) (bool, error)
	// Reread has the next cut compare all of a path with the store, as if it had never seen it.
	Reread(name string)
}

// Captured says how cuts treat a plain file.
type Captured struct {
	IsOpen     bool           // for writing, so each cut reads it unless it rests
	IsAppended bool           // they have read only its end
	RestsAt    filestat.Stamp // with this stamp, they do not read it
}

// Subject is an open directory that is audited.
type Subject struct {
	Local   *localdirs.Set
	Name    keystate.Name
	Root    *safedir.Dir
	Index   *dirstore.Index
	Stamps  *filestat.Stamps
	Capture Capture
	// Cut replicates the directory.
	Cut func() error
	// IsRunning says that a program may write the directory.
	IsRunning bool
}

// walk is how far a directory is audited. It lasts while the directory is closed and opened again.
type walk struct {
	paths []string // that are left; the last one is being compared
	file  fileProgress
}

// fileProgress is how far a path is audited.
type fileProgress struct {
	isBegun    bool
	stamp      filestat.Stamp // then
	pages      audit.Pages
	offset     int64 // in a plain file
	hasSkipped bool  // a part of it was being replicated

	suspect     dirstore.Entry // what the index had when the path differed
	suspectedAt time.Time
}

// step is a call of Subject.Step in progress.
type step struct {
	dir      Subject
	walk     *walk
	path     string // of the directory
	round    *audit.Round
	files    *keystate.Directory
	glance   glance
	left     int64 // bytes
	isProven bool  // the difference is one of a database, whose capture has looked since
}

// Step compares about audit.StepSize bytes, and reports whether the round has compared all. It reads each file whose stamp no audit has
// seen. If the error is a *audit.Difference, the store has won.
func (d Subject) Step(round *audit.Round) (isDone bool, err error) {
	if round.Progress == nil {
		round.Progress = &walk{paths: append(d.Index.PathsByDirectory(), ".")}
	}
	s := step{dir: d, walk: round.Progress.(*walk), round: round, left: audit.StepSize}
	s.path = d.Local.DataOf(d.Name.Slot, d.Name.Key)
	err = s.run()
	return len(s.walk.paths) == 0, err
}

func (s *step) run() (err error) {
	if s.files, err = s.dir.Local.Config.Store.Directory(s.dir.Name.Slot, s.dir.Name.Key); err != nil {
		return err
	}
	defer s.files.Close()
	defer func() { s.glance.dir.Close() }()
	if err := s.dir.Capture.Check(); err != nil {
		return errors.Join(audit.ErrLater, s.dir.Cut())
	}
	for s.left > 0 && len(s.walk.paths) > 0 {
		last := len(s.walk.paths) - 1
		isDone, err := s.auditPath(s.walk.paths[last])
		if isDone {
			s.walk.paths = slices.Delete(s.walk.paths, last, last+1)
			s.walk.file = fileProgress{}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// auditPath reports whether the audit goes on with the next path.
func (s *step) auditPath(name string) (isDone bool, err error) {
	isDone, err = s.compare(name)
	if err := s.dir.Local.CheckStore(); err != nil {
		return false, err
	}
	difference, differs := errors.AsType[*audit.Difference](err)
	switch {
	case differs:
		s.left = 0 // a cut may follow, after which s.files is outdated
		return s.judge(name, difference)
	case errors.Is(err, syscall.EIO):
		return true, s.settle(name, verdict.Unwritten, s.count(name, &audit.Difference{What: "the disk cannot read it"}))
	case errors.Is(err, audit.ErrLater):
		return isDone, errors.Join(err, s.dir.Cut())
	default:
		return isDone, err
	}
}
