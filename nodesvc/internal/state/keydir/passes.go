package keydir

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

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
	// Limit (programs): the time in which the sidecar must get a consistent state of files that keep changing.
	timeMax = 10 * time.Second
	// attemptsMax is how often a path is read before its error counts: the program may have replaced it meanwhile.
	attemptsMax = 3
	// stagedMax is how many bytes of a large cut are replicated at once.
	stagedMax = 4 << 20
)

// cut is a Cut in progress. It makes passes until its findings are the directory at one moment, and commits them.
type cut struct {
	*Directory
	how Cut

	budget   budget
	progress progress
	survey   survey
	findings findings

	anchor       string // the database that is to be read last, see pass
	readLast     string // the path that was read last, if it is a database and that has succeeded
	stagesAtOnce bool   // see stageGrown
	damage       error  // the localdirs.Refusal of a file that no further pass can mend

	// See hurry.go.
	leftOut     []string
	takesClosed bool

	staged     [][]byte // records that are not sent yet
	stagedSize int
}

// progress says whether a cut needs another pass.
type progress struct {
	attempts map[string]int // that have failed

	// Of the present pass.
	passBegan            time.Time
	isChanged, isWaiting bool
}

// wait has the next pass read a path again, after a pause.
func (c *cut) wait(name string, m mark) {
	c.events.addMark(name, m&^markClosed|markPolled)
	c.progress.isWaiting = true
}

func (d *Directory) newCut(how Cut) *cut {
	c := &cut{Directory: d, how: how, progress: progress{attempts: make(map[string]int)}}
	c.budget = budget{how: &c.how, local: d.host.Local, tree: &d.tree, baseline: &d.baseline, began: time.Now()}
	c.findings = findings{
		how: &c.how, local: d.host.Local, tree: &d.tree, events: &d.events, baseline: &d.baseline,
		taken: make(map[string]mark), next: make(map[string]*version), inUse: make(map[string]bool),
		claims: make(map[keystate.FileID]string), lastID: d.baseline.index.LastID,
		commit: d.host.Local.Config.Store.NewCommit(d.tree.slot, d.tree.key, c.stage),
	}
	return c
}

// run is Directory.Cut. After an error, the next cut gets the marks that this one has taken.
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
		c.accept(false)
	} else if err == nil {
		isChanged, err = c.replicate()
	}
	if err != nil {
		for name, m := range c.findings.taken {
			c.events.addMark(name, m)
		}
		if unanswered != "" {
			c.events.swapUnanswered(unanswered)
		}
	}
	c.markLeftOut()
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
		case !c.progress.isChanged && !c.progress.isWaiting && !c.takeClosed() && !c.catchUp() && c.stageGrown():
			if !c.isDeleting() {
				return cmp.Or(c.tree.checkPlace(), c.checkLinks())
			}
			freeze(false)
			time.Sleep(deletionPause)
			restless = 0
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
		if isFirst && c.events.databaseAt(name) != nil {
			c.anchor = name
		}
	}
	for name := range c.baseline.writers {
		marks[name] |= markPolled
	}
	for _, db := range c.events.openedDatabases() {
		if isFirst || db.isWriting() {
			marks[db.name] |= markPolled
		}
	}
	anchor := c.anchor
	wasReadLast := c.anchor == c.readLast
	postponed := mark(0)
	if marks[anchor]&markChanged == 0 && c.events.databaseAt(anchor) != nil {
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
	if err := c.seeAll(marks); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.survey.seen)) { // and each database before its log
		c.readLast = ""
		if err := c.retried(name, c.survey.seen[name].mark, c.readPath(name, c.survey.seen[name])); err != nil {
			return err
		}
	}
	return nil
}
