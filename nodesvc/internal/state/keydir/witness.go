package keydir

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// Witness knows what a service was doing when the files of one of its keys changed. A key's own program needs none.
type Witness interface {
	// TraceOf returns the trace of a path with changes that no cut has replicated.
	TraceOf(name string) Trace
	// IsDeleting reports whether a cut has to wait, because the deletion of some stored files may be the beginning of a larger one.
	IsDeleting(names []string) bool
	// Forget says that all changes before a time are replicated.
	Forget(before time.Time)
}

// Trace has the weakest causes of what has happened to a path.
type Trace struct {
	Removal, Write, Close verdict.Cause
	IsRemoved             bool // a file has left it
	IsReused              bool // a request has written it since
}

func (how *Cut) traceOf(name string) Trace {
	if how.Witness == nil {
		return Trace{}
	}
	return how.Witness.TraceOf(name)
}

// removedFiles returns the stored files that a service has removed, also if another file has the path by now. It leaves out those that
// the service has made while it was idle, such as the locks of its jobs.
func (c *cut) removedFiles() (removed []dirstore.Entry) {
	if c.how.Witness == nil {
		return nil
	}
	for name, v := range c.findings.next {
		old := c.baseline.index.Entries[name].Entry
		if !old.Kind.HasContent() || c.baseline.notes[name].isOfJob {
			continue
		}
		holder, isClaimed := c.findings.claims[old.ID]
		isRenamed := isClaimed && holder != name && !c.findings.next[holder].isOverwritten // otherwise a new file may only have got its inode
		isMadeAgain := v.Tag != old.Tag && c.how.traceOf(name).IsRemoved
		if !isRenamed && (isMadeAgain || !v.Kind.HasContent()) {
			removed = append(removed, old)
		}
	}
	return removed
}

// isDeleting asks the Witness. A file that a request has removed and made again does not count.
func (c *cut) isDeleting() bool {
	var names []string
	for _, e := range c.removedFiles() {
		if !c.findings.kindAt(e.Path).HasContent() || c.how.traceOf(e.Path).Removal != verdict.InRequest {
			names = append(names, e.Path)
		}
	}
	return len(names) > 0 && c.tree.isInPlace() && c.how.Witness.IsDeleting(names)
}

// noteJobs notes which files a service has made while it was idle, before the stamps are those of the cut.
func (c *cut) noteJobs() {
	if c.how.Witness == nil {
		return
	}
	for name := range c.findings.next {
		_, existed := c.baseline.stamps.Files[name]
		trace := c.how.traceOf(name)
		if trace.IsReused {
			c.baseline.notes.change(name, func(n *fileNote) { n.isOfJob = false })
		} else if !existed && trace.Write == verdict.WhileIdle {
			c.baseline.notes.change(name, func(n *fileNote) { n.isOfJob = true })
		}
	}
	c.how.Witness.Forget(c.progress.passBegan)
}
