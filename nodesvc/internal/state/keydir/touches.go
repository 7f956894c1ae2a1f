package keydir

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// PHP renews the time of a session's file at each request. A cut does not replicate that for a read, if it finds nothing else. The time
// follows with the next write's cut, or after touchDelay. A time that is more than that after the stored one does not wait, so a failover
// sets none back by more.
// Limit (programs): the time by which a failover can set back a file's modification time.
const touchDelay = 30 * time.Second

// mayLackTime reports whether the store can keep the time of an entry in place of a later one.
func mayLackTime(stored, now dirstore.Entry) bool {
	return now.ModifiedAt().Sub(stored.ModifiedAt()) <= touchDelay
}

// touches are the plain files whose times the store lacks.
type touches struct {
	names map[string]bool
	since time.Time // the first of them
}

// mayDeferTouches reports whether the cut may leave new times to a later one. isUnanswered says that something has changed outside of requests.
func (c *cut) mayDeferTouches(isUnanswered bool) bool {
	isOverdue := len(c.baseline.touched.names) > 0 && time.Since(c.baseline.touched.since) > touchDelay
	mustReplicate := c.how.IsFirst || c.how.Value != nil || c.baseline.index.Version == 0 || c.findings.form() != c.baseline.index.Form
	return c.how.MayDeferTimes && !mustReplicate && !isUnanswered && !isOverdue
}

// markTouched has the cut replicate the times that earlier ones have left.
func (c *cut) markTouched() {
	for name := range c.baseline.touched.names {
		c.events.addMark(name, markAttributes)
	}
	c.baseline.touched = touches{}
}

// withWaitingTime gives an entry the time of a version, if an earlier cut has found that time and has left it. It is then no change that
// calls for another pass.
func (c *cut) withWaitingTime(before dirstore.Entry, v *version) dirstore.Entry {
	if c.baseline.touched.names[v.Path] && v.stamp == c.baseline.stamps.Files[v.Path].Stamp {
		before.Modified = v.Modified
	}
	return before
}

// deferTouches reports whether the cut has found slightly later times of plain files, and nothing else. It then notes these files.
func (c *cut) deferTouches() bool {
	var names []string
	for name, v := range c.findings.next {
		if !c.findings.differs(v) {
			continue
		}
		renewed := c.baseline.index.Entries[name].Entry
		isSlightlyLater := v.Modified > renewed.Modified && mayLackTime(renewed, v.Entry)
		renewed.Modified = v.Modified
		if v.Kind != dirstore.KindPlain || v.Entry != renewed || !isSlightlyLater || c.findings.taken[name]&markNamed != 0 {
			return false
		}
		names = append(names, name)
	}
	if len(names) > 0 && c.baseline.touched.names == nil {
		c.baseline.touched = touches{make(map[string]bool), time.Now()}
	}
	for _, name := range names {
		c.baseline.touched.names[name] = true
	}
	return len(names) > 0
}
