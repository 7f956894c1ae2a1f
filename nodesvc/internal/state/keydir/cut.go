package keydir

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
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

// cut is a Cut in progress. It makes passes until its findings are the directory at one moment, and has them committed.
type cut struct {
	host      *Host
	tree      *tree
	events    *events
	databases *databaseSet
	baseline  *baseline
	outside   *outside.Files // may be nil

	how       Cut
	budget    budget
	progress  progress
	findings  findings
	survey    survey
	plain     plainReader
	sqlite    databaseReader
	judge     judge
	committer committer
}

// progress says whether a cut needs another pass.
type progress struct {
	events *events

	attempts map[string]int // that have failed

	// Of the present pass.
	passBegan            time.Time
	isChanged, isWaiting bool
	isPostponed          bool
}

// findings are what the passes of a cut have found so far, above the baseline, and the ids and pages of these files.
type findings struct {
	how       *Cut
	local     *localdirs.Set
	tree      *tree
	events    *events
	databases *databaseSet
	baseline  *baseline
	progress  *progress

	taken  map[string]mark     // all marks so far
	next   map[string]*version // what the cut has found
	inUse  map[string]bool     // databases that have gone while the program had them open
	commit *keystate.Commit
	claims map[keystate.FileID]string
	lastID keystate.FileID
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
func (d *Directory) Cut(how Cut) (isChanged bool, err error) { return d.newCut(how).run() }

// newCut connects the parts of a cut, which take one allocation together.
func (d *Directory) newCut(how Cut) *cut {
	c := &cut{host: d.host, tree: &d.tree, events: &d.events, databases: &d.databases, baseline: &d.baseline, outside: d.outside, how: how}
	c.budget = budget{how: &c.how, local: c.host.Local, tree: c.tree, baseline: c.baseline, began: time.Now()}
	c.progress = progress{events: c.events, attempts: make(map[string]int)}
	c.findings = findings{
		how: &c.how, local: c.host.Local, tree: c.tree, events: c.events, databases: c.databases, baseline: c.baseline, progress: &c.progress,
		taken: make(map[string]mark), next: make(map[string]*version), inUse: make(map[string]bool),
		claims: make(map[keystate.FileID]string), lastID: c.baseline.index.LastID,
	}
	c.judge = judge{how: &c.how, host: c.host, tree: c.tree, events: c.events, baseline: c.baseline, progress: &c.progress, findings: &c.findings}
	c.survey = survey{
		how: &c.how, host: c.host, tree: c.tree, events: c.events, databases: c.databases, baseline: c.baseline,
		budget: &c.budget, progress: &c.progress, findings: &c.findings, judge: &c.judge,
	}
	c.plain = plainReader{
		how: &c.how, host: c.host, tree: c.tree, events: c.events, baseline: c.baseline,
		budget: &c.budget, progress: &c.progress, findings: &c.findings, survey: &c.survey, judge: &c.judge,
	}
	c.sqlite = databaseReader{
		how: &c.how, host: c.host, tree: c.tree, events: c.events, databases: c.databases, baseline: c.baseline,
		budget: &c.budget, progress: &c.progress, findings: &c.findings, survey: &c.survey, judge: &c.judge,
	}
	c.committer = committer{
		how: &c.how, local: c.host.Local, tree: c.tree, events: c.events, databases: c.databases, baseline: c.baseline,
		budget: &c.budget, findings: &c.findings, judge: &c.judge,
	}
	c.findings.commit = c.host.Local.Config.Store.NewCommit(c.tree.slot, c.tree.key, c.committer.stage)
	return c
}

func (c *cut) run() (isChanged bool, err error) {
	c.host.watches.Drain()
	unanswered := c.events.swapUnanswered("")
	if c.how.Program == nil {
		c.events.addMark(".", markNamed)
	}
	c.markUnstoredAttributes()
	mayDefer := c.mayDeferTouches(unanswered != "")
	if !mayDefer {
		c.markTouched()
	}
	if err = c.baseline.check(); err == nil {
		err = c.capture()
	}
	isDeferred := err == nil && mayDefer && c.deferTouches()
	if isDeferred {
		c.committer.accept(false)
	} else if err == nil {
		isChanged, err = c.committer.replicate()
	}
	if err != nil {
		for name, m := range c.findings.taken {
			c.events.addMark(name, m)
		}
		if unanswered != "" {
			c.events.swapUnanswered(unanswered)
		}
	}
	if errors.Is(err, keystate.ErrStale) {
		err = localdirs.ErrOutdated
	}
	return isChanged, err
}

// capture reads what has changed, until a pass finds that nothing more has.
func (c *cut) capture() error {
	isFrozen := false
	freeze := func(is bool) {
		if is != isFrozen && c.how.Program != nil {
			isFrozen = is
			if is {
				c.how.Program.Signal(syscall.SIGSTOP)
			} else {
				c.how.Program.Signal(syscall.SIGCONT)
			}
		}
	}
	defer freeze(false)
	restless := 0
	for passes := 0; ; passes++ {
		c.progress.isChanged = false
		c.progress.isWaiting = false
		c.progress.passBegan = time.Now()
		if err := c.pass(passes == 0); err != nil {
			return err
		}
		switch {
		case c.budget.checkWanted() != nil:
			return c.budget.failed
		case !c.progress.isChanged && !c.progress.isWaiting && !c.plain.catchUp() && c.plain.stageGrown():
			if !c.judge.isDeleting() {
				return cmp.Or(c.tree.checkPlace(), c.checkLinks())
			}
			freeze(false)
			time.Sleep(deletionPause)
			restless = 0
		case c.progress.isPostponed:
			return ErrRewriting
		case passes > passesMax && time.Since(c.budget.began) > timeMax:
			return ErrRestless
		case c.progress.isWaiting:
			freeze(false)
			if c.how.Waits != nil {
				c.how.Waits()
			}
			time.Sleep(min(max(waitPause, 4*(time.Since(c.progress.passBegan)-waitPause)), waitPauseMax))
		default:
			restless++
			isSlow := restless > 1 && time.Since(c.progress.passBegan) > slowPass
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
	marks := c.events.takeMarks()
	if marks == nil {
		marks = make(map[string]mark)
	}
	for name, m := range marks {
		c.findings.taken[name] |= m
		marks[name] &^= markUnlinked | markUnrequested // they are about the stored file, so no pass may hand them on
		if isFirst && c.databases.at(name) != nil {
			c.sqlite.anchor = name
		}
	}
	for name := range c.baseline.writers {
		marks[name] |= markPolled
	}
	for _, db := range c.databases.opened() {
		if isFirst || db.isWriting() {
			marks[db.name] |= markPolled
		}
	}
	anchor := c.sqlite.anchor
	wasReadLast := c.sqlite.anchor == c.sqlite.readLast
	postponed := mark(0)
	if marks[anchor]&markChanged == 0 && c.databases.at(anchor) != nil {
		postponed = marks[anchor]
		delete(marks, anchor)
	}
	if err := c.read(marks); err != nil || postponed == 0 {
		return err
	}
	if wasReadLast && !c.progress.isChanged && !c.progress.isWaiting {
		c.events.addMark(anchor, postponed)
		return nil
	}
	return c.read(map[string]mark{anchor: postponed})
}

// read reads the marked paths.
func (c *cut) read(marks map[string]mark) error {
	if len(marks) == 0 {
		return nil
	}
	if err := c.survey.seeAll(marks); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.survey.seen)) { // and each database before its log
		c.sqlite.readLast = ""
		if err := c.survey.retried(name, c.survey.seen[name].mark, c.readPath(name, c.survey.seen[name])); err != nil {
			return err
		}
	}
	return nil
}
