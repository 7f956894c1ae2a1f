package keydir

import (
	"errors"
	"io/fs"
	"os"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// If one service has all directories, a response for another key may wait for some files of a directory. It must not wait for an upload
// beside them, or until a request stops making further files. So a cut in a hurry leaves such files to the next cut. The replicas keep
// their stored versions. But a cut that removes or replaces a stored file leaves out only open ones: a closed one may have taken its place.

// ErrHurried says that a cut has replicated nothing, because a hurry began while it read files that the hurry does not need.
var ErrHurried = errors.New("responses wait for other files")

// Hurry says which files responses of other keys wait for.
type Hurry interface {
	// IsOn reports whether a response waits. Once it is true, it stays true until the cut has ended.
	IsOn() bool
	// Needs reports whether such a response may depend on a file.
	Needs(name string) bool
	// LeaveOut says that the cut lacks a file that may have changed.
	LeaveOut()
}

// leavesOut reports whether the cut leaves a plain file to the next one.
func (c *cut) leavesOut(name string, file *os.File, info fs.FileInfo) bool {
	hurry := c.how.Hurry
	if hurry == nil || hurry.Needs(name) || !c.standsAlone(name, info) {
		return false
	}
	if c.takesClosed {
		if isOpen, _ := filestat.HasWriter(file); !isOpen { // the read meets an error again
			return false
		}
	}
	if !hurry.IsOn() {
		c.budget.hasSpare = true
		return false
	}
	hurry.LeaveOut()
	c.leftOut = append(c.leftOut, name)
	return true
}

// standsAlone reports whether no other path depends on a file. After a rename or a link, the cut must have both names, or the replicas
// would lose stored pages.
func (c *cut) standsAlone(name string, info fs.FileInfo) bool {
	inode := filestat.StampOf(info).Inode
	_, hasMoved := c.survey.former[inode]
	stored := c.baseline.index.Entries[name]
	isSameFile := stored.Kind == dirstore.KindPlain && stored.Links == 0 && c.baseline.stamps.Files[name].Inode == inode
	isNewOrSame := stored.Kind == dirstore.KindNone || isSameFile
	return isNewOrSame && !hasMoved && filestat.NamesOf(info) == 1 && c.findings.next[name] == nil
}

// takeClosed has further passes read the closed files that were left out, if the replicas would otherwise lose something without getting
// these. It reports whether it does.
func (c *cut) takeClosed() bool {
	if c.takesClosed || len(c.leftOut) == 0 {
		return false
	}
	for name, v := range c.findings.next {
		old := c.baseline.index.Entries[name]
		c.takesClosed = c.takesClosed || old.Kind.HasContent() && v.Entry != old.Entry
	}
	if c.takesClosed {
		c.markLeftOut()
		c.leftOut = nil
	}
	return c.takesClosed
}

// markLeftOut has the next pass or cut look at the files that were left out.
func (c *cut) markLeftOut() {
	for _, name := range c.leftOut {
		c.events.addMark(name, c.findings.taken[name]|markPolled)
	}
}

// checkHurry returns ErrHurried if responses wait for a cut that reads files which they do not need.
func (b *budget) checkHurry() error {
	if b.hasSpare && b.how.Hurry.IsOn() {
		return ErrHurried
	}
	return nil
}
