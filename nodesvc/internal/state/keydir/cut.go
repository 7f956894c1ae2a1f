package keydir

import (
	"errors"
	"syscall"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Errors of a cut that has replicated nothing.
var (
	// ErrRestless says that a later cut may succeed.
	ErrRestless = errors.New("the program has not stopped changing its files for a moment")
	// ErrReplaced is the reason of a localdirs.Refusal of the whole directory.
	ErrReplaced = errors.New("the key's directory itself was removed or replaced")
	// ErrEnded says that the program has ended by itself, perhaps in the middle of a file.
	ErrEnded = errors.New("the program has ended")
)

// Program is what uses a directory.
type Program interface {
	Signal(syscall.Signal)
	// IsEnding reports whether it is ending, or has ended.
	IsEnding() bool
	// WasTerminated reports whether it was told to end.
	WasTerminated() bool
	// MayMap reports whether it may have a shared mapping of the file with an inode and a path.
	MayMap(inode uint64, name string) bool
	// MayWriteMapped is MayMap for a mapping that can be written.
	MayWriteMapped(inode uint64, name string) bool
}

// Cut says how a directory is replicated.
type Cut struct {
	// Replicate returns when all replicas have applied some records. If they are only staged, it may return before: see dirstore.Sender.
	Replicate func(records [][]byte) error
	// Program is nil if none runs. The cut then looks at every file.
	Program Program
	// IsFirst says that the program has just become ready. What it has open for writing now, it keeps open.
	IsFirst bool
	// WritingSince is when the oldest unsafe request began that has no response yet. It is zero if there is none, or if the cut is for
	// an upload's response, or a socket. See writer.go.
	WritingSince time.Time
	// IsAwaited says that a response waits for the cut, and IsForWrite that it is one to an unsafe request.
	IsAwaited, IsForWrite bool
	// Hurry is nil unless the cut may leave files to the next one. See hurry.go.
	Hurry Hurry
	// LeavesHalves says that no unsafe request needs the cut, so a file that is being rewritten keeps its stored version. HasEndedWell and
	// OpenFlags are those of rewrite.Cut.
	LeavesHalves, HasEndedWell bool
	OpenFlags                  func(inode uint64) (flags int, isKnown bool)
	// MayDeferTimes says that only responses to reads can be waiting for the cut. See touches.go.
	MayDeferTimes bool
	// Waits is called while the cut waits for the program to finish a file. It may be nil.
	Waits  func()
	Origin dirstore.Origin
	// LinksAreText says that the directory has the volumes of an image, from now on: see dirstore.FormImage.
	LinksAreText bool
	// KeepsAttributes says that the index has extended attributes, from now on. It needs api.AttributesLevel.
	KeepsAttributes bool
	// Witness is nil, unless one service has all directories.
	Witness Witness
	// Loses gets the files that such a service has removed, while the store still has them. It may be nil.
	Loses func([]dirstore.Entry)
	// MayGrow returns an error unless the key can have so much more than the store has. It may be nil. Small growth adds up before a cut
	// asks, unless AsksAlways is set.
	MayGrow    func(Growth) error
	AsksAlways bool
	// Shrinks is called before the last call of Replicate, if the directory has become smaller. It may be nil.
	Shrinks func()
	// Tally is called if the cut has a change, after it has read all files. It may be nil.
	Tally func() dirstore.Tally
	// Value becomes that of the key with the same record, unless it is nil.
	Value []byte
}

// Cut replicates the directory as it is at one moment after the call, and reports whether it had changed. After an error of Replicate
// that may have had an effect, or one that wraps localdirs.ErrOutdated or a localdirs.Refusal, the caller stops the program, and places the
// directory again. After other errors, the next cut has these changes, too.
func (d *Directory) Cut(how Cut) (isChanged bool, err error) { return d.newCut(how).run() }
