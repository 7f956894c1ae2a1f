package keydir

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

const (
	// freezeAfter is after how many passes the program is stopped, so that a pass can find nothing new.
	freezeAfter = 5
	// slowPass is how long a pass, except the first, may take to find something, before the program is stopped at once.
	slowPass = 100 * time.Millisecond
	// waitPause is the time between two passes while a file is half written. After a long pass it is longer, up to waitPauseMax.
	waitPause    = 500 * time.Microsecond
	waitPauseMax = 50 * time.Millisecond
	// deletionPause is that time while the Witness says that a deletion may be going on.
	deletionPause = 10 * time.Millisecond
	// A cut gives up after passesMax passes, but not before timeMax.
	passesMax = 50
	timeMax   = 10 * time.Second
	// attemptsMax is how often a path is read before its error counts: the program may have replaced it meanwhile.
	attemptsMax = 3
	// stagedMax is how many bytes of a large cut are replicated at once.
	stagedMax = 4 << 20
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
	// OnlyWrites reports whether the program has a file open only for writing. It is nil if a response needs the cut, or a request is
	// writing. Unfinished are files that keep their stored versions, unless they have gone. See rewrite.go.
	OnlyWrites func(inode uint64) bool
	Unfinished []string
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

// cut is a Cut in progress.
type cut struct {
	Cut
	*Directory
	commit *keystate.Commit
	staged [][]byte
	size   int   // of these
	failed error // of Replicate, or of the budget
	began  time.Time
	growth int64 // the weight that Cut.MayGrow has allowed
	added  int64 // files, as the last survey has counted them

	taken        map[string]mark     // all marks so far
	next         map[string]*version // what the cut has found
	claims       map[keystate.FileID]string
	lastID       keystate.FileID
	attempts     map[string]int  // that have failed
	anchor       string          // the database that is to be read last, see pass
	readLast     string          // the path that was read last, if it is a database and that has succeeded
	inUse        map[string]bool // databases that have gone while the program had them open
	damage       error           // the localdirs.Refusal of a file that no further pass can mend
	stagesAtOnce bool            // see stageGrown

	// Of the present pass.
	passBegan            time.Time
	isChanged, isWaiting bool
	isPostponed          bool
}

// version is what a cut has found at a path.
type version struct {
	dirstore.Entry // of kind none: nothing
	stamp          filestat.Stamp
	standing       audit.Standing // unaudited, unless the file has only moved
	basePath       string         // of the stored entry whose pages it changes
	doubt          string         // why its difference from those pages may be no write
	// accept is called when the store has this version. It may be nil.
	accept func()
	// stageLate is nil once the commit has its pages, see growing.go.
	stageLate func() (isSame bool)

	hashes        []uint64       // of a plain file
	isOverwritten bool           // and it lacks some of its former bytes
	lags          bool           // only its end was read
	isUpload      bool           // and nothing but its upload can have overwritten the rest
	accessed      int64          // its time of access
	restsAt       filestat.Stamp // zero: it does not rest
	restsBriefly  bool           // only until the end of the cut
	database      databaseVersion
}

// Cut replicates the directory as it is at one moment after the call, and reports whether it had changed. After an error of Replicate
// that may have had an effect, or one that wraps localdirs.ErrOutdated or a localdirs.Refusal, the caller stops the program, and places the directory again.
// After other errors, the next cut has these changes, too.
func (d *Directory) Cut(how Cut) (isChanged bool, err error) {
	c := d.newCut(how)
	d.host.watches.Drain()
	unanswered := d.swapUnanswered("")
	if how.Program == nil {
		d.addMark(".", markNamed)
	}
	c.markUnstoredAttributes()
	mayDefer := c.mayDeferTouches(unanswered != "")
	if !mayDefer {
		c.markTouched()
	}
	if err = d.Check(); err == nil {
		err = c.capture()
	}
	isDeferred := err == nil && mayDefer && c.deferTouches()
	if isDeferred {
		c.accept(false)
	} else if err == nil {
		isChanged, err = c.replicate()
	}
	if err != nil {
		for name, m := range c.taken {
			d.addMark(name, m)
		}
		if unanswered != "" {
			d.swapUnanswered(unanswered)
		}
	}
	if errors.Is(err, keystate.ErrStale) {
		err = localdirs.ErrOutdated
	}
	return isChanged, err
}

func (d *Directory) newCut(how Cut) *cut {
	c := &cut{
		Cut: how, Directory: d, taken: make(map[string]mark), next: make(map[string]*version), claims: make(map[keystate.FileID]string),
		lastID: d.index.LastID, attempts: make(map[string]int), inUse: make(map[string]bool), began: time.Now(),
	}
	c.commit = d.host.Local.Config.Store.NewCommit(d.slot, d.key, c.stage)
	return c
}

// capture reads what has changed, until a pass finds that nothing more has.
func (c *cut) capture() error {
	isFrozen := false
	freeze := func(is bool) {
		if is != isFrozen && c.Program != nil {
			isFrozen = is
			if is {
				c.Program.Signal(syscall.SIGSTOP)
			} else {
				c.Program.Signal(syscall.SIGCONT)
			}
		}
	}
	defer freeze(false)
	restless := 0
	for passes := 0; ; passes++ {
		c.isChanged = false
		c.isWaiting = false
		c.passBegan = time.Now()
		if err := c.pass(passes == 0); err != nil {
			return err
		}
		switch {
		case c.checkWanted() != nil:
			return c.failed
		case !c.isChanged && !c.isWaiting && !c.catchUp() && c.stageGrown():
			if !c.isDeleting() {
				return cmp.Or(c.checkPlace(), c.checkLinks())
			}
			freeze(false)
			time.Sleep(deletionPause)
			restless = 0
		case c.isPostponed:
			return ErrRewriting
		case passes > passesMax && time.Since(c.began) > timeMax:
			return ErrRestless
		case c.isWaiting:
			freeze(false)
			if c.Waits != nil {
				c.Waits()
			}
			time.Sleep(min(max(waitPause, 4*(time.Since(c.passBegan)-waitPause)), waitPauseMax))
		default:
			restless++
			isSlow := restless > 1 && time.Since(c.passBegan) > slowPass
			freeze(isFrozen || restless >= freezeAfter || isSlow)
		}
	}
}

// pass reads the paths that may have changed. If none has, the cut is the directory as it was when the last pass ended.
//
// One busy database is enough to make every pass find something. So a pass reads one of them, the anchor, after all else, and the next
// one only has to find that all else was unchanged until then.
func (c *cut) pass(isFirst bool) error {
	if err := c.copyOutside(); err != nil {
		return err
	}
	marks := c.takeMarks()
	if marks == nil {
		marks = make(map[string]mark)
	}
	for name, m := range marks {
		c.taken[name] |= m
		marks[name] &^= markUnlinked | markUnrequested // they are about the stored file, so no pass may hand them on
		if isFirst && c.databaseAt(name) != nil {
			c.anchor = name
		}
	}
	for name := range c.writers {
		marks[name] |= markPolled
	}
	for _, db := range c.openDatabases() {
		if isFirst || db.isWriting() {
			marks[db.name] |= markPolled
		}
	}
	anchor := c.anchor
	wasReadLast := c.anchor == c.readLast
	postponed := mark(0)
	if marks[anchor]&markChanged == 0 && c.databaseAt(anchor) != nil {
		postponed = marks[anchor]
		delete(marks, anchor)
	}
	if err := c.read(marks); err != nil || postponed == 0 {
		return err
	}
	if wasReadLast && !c.isChanged && !c.isWaiting {
		c.addMark(anchor, postponed)
		return nil
	}
	return c.read(map[string]mark{anchor: postponed})
}
