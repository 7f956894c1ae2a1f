package keydir

import (
	"errors"
	"time"
)

// A deletion may be the beginning of rm -r of the whole directory, which must not reach the replicas. So a cut waits for the end of one
// that no request explains, or that takes many files, and then looks at the directory itself.
const (
	// fewMax is how many files a request can delete without that wait.
	fewMax = 16
	// foiledMin is how many files have to go before a program that replaces them all looks like rm.
	foiledMin = 4
	// A deletion has ended when no file has gone for quietAwaited, or for quietAlone if nothing else has to be replicated.
	quietAwaited = 250 * time.Millisecond
	quietAlone   = 1500 * time.Millisecond
	// Once a series of deletions has lasted for delayMax, no response waits for its end. After postponeMax, no cut does.
	delayMax    = 5 * time.Second
	postponeMax = 10 * time.Minute
	// seriesGap is the pause that ends a series.
	seriesGap = 10 * time.Second

	reasonDeleted = "it was deleted outside of a request or with all other files, by the program or by something else"
)

// errPostponed ends a cut that has found only a deletion which may be going on.
var errPostponed = errors.New("files are being deleted")

// series is what cuts have seen of deletions that follow each other.
type series struct {
	lastAt    time.Time
	waitedAt  time.Time // since when cuts wait for their end
	overrunAt time.Time // when one was last replicated that had not ended
	strays    int       // cuts that have deleted files outside of requests
}

// deletion is the stored files that a cut, or the removal of their directory, takes from the replicas.
type deletion struct {
	files      []entry
	lastAt     time.Time
	isStray    bool // one has gone outside of requests
	isMany     bool
	isDoubtful bool // Stead cannot tell who has deleted them
}

// judgeDeletion says what explains the deletion of some files. own are those that the program has made while it was idle.
func (w *Witness) judgeDeletion(files []entry, own map[string]bool) deletion {
	d := deletion{files: files, isMany: len(files) > fewMax*max(1, w.requests())}
	for _, e := range files {
		t := w.traceOf(e.path)
		d.isStray = d.isStray || t.removal != inRequest || t.isBesideUploads
		isMissed := t.removal == nearWork && t.isReused // the next request has made it again
		d.isDoubtful = d.isDoubtful || d.isStray && d.isMany || (t.removal == whileIdle || isMissed) && e.size > 0 && !own[e.path]
		if t.removedAt.After(d.lastAt) {
			d.lastAt = t.removedAt
		}
	}
	return d
}

// findDeletion returns the stored files that are gone, also if a request has made another file at the path since.
func (c *cut) findDeletion() deletion {
	var files []entry
	for name, v := range c.next {
		old := c.index.entries[name].entry
		if !old.kind.hasContent() || c.isRenamed(old) || c.claims[old.id] == name && v.tag == old.tag {
			continue
		}
		if !v.kind.hasContent() || c.Witness.traceOf(name).removal != inRequest {
			files = append(files, old)
		}
	}
	return c.Witness.judgeDeletion(files, c.own)
}

// isRenamed reports whether a stored file is at another path now.
func (c *cut) isRenamed(old entry) bool {
	path, isClaimed := c.claims[old.id]
	return isClaimed && path != old.path && !c.next[path].isOverwritten // otherwise a new file may only have got its inode
}

// isDeleting reports whether the cut has to wait, because a deletion may be going on. The error may be errPostponed.
func (c *cut) isDeleting() (bool, error) {
	s, d, now := &c.series, &c.deletion, time.Now()
	if now.Sub(s.lastAt) > seriesGap {
		*s = series{}
		c.early.forget(seriesGap)
	}
	if c.host.isShared() {
		c.Witness.drain()
	}
	if *d = c.findDeletion(); len(d.files) == 0 || !c.IsInPlace() {
		return false, nil
	}
	quiet := now.Sub(d.lastAt)
	if s.lastAt, d.isDoubtful = now, d.isDoubtful || now.Sub(s.overrunAt) < quietAlone; s.waitedAt.IsZero() {
		s.waitedAt = now
	}
	age := now.Sub(s.waitedAt)
	if !d.isDoubtful {
		// Under a load of writes, a slow rm looks like a program that deletes a file after each response. Only that program stops while
		// its responses wait, so they do at the 2nd, 8th, 32nd ... such deletion.
		count := s.strays + 1
		if quiet >= quietAwaited || !d.isMany && (!d.isStray || count&(count-1) != 0 || count&0xAAAAAAAA == 0) {
			s.waitedAt = time.Time{}
			return false, nil
		}
		return age <= delayMax, nil
	}
	switch {
	case quiet < quietAlone && age < postponeMax && (!c.IsAwaited || age > delayMax && quiet < quietAwaited) && c.mayPostpone():
		return false, errPostponed
	case quiet < quietAwaited && age > delayMax && d.isStray:
		s.overrunAt = now
	}
	return quiet < quietAwaited && age <= delayMax, nil
}

// mayPostpone reports whether the cut has no write, and another cut will follow. Package keyfiles postpones its cuts by itself.
func (c *cut) mayPostpone() bool {
	for name, v := range c.next {
		if v.kind.hasContent() && v.tag != c.index.entries[name].tag {
			return false
		}
	}
	return c.Program != nil && !c.host.isShared() && c.Value == nil && len(c.inUse) == 0 && !c.Witness.mayConfirm()
}

// noteHabits keeps what a cut that has succeeded says about the program, before the stamps are those of the cut.
func (c *cut) noteHabits() {
	for name, v := range c.next {
		if _, existed := c.stamps.files[name]; !v.kind.hasContent() || c.Witness.traceOf(name).isReused {
			delete(c.own, name)
		} else if !existed && c.Witness.traceOf(name).write == whileIdle {
			c.own[name] = true
		}
		if v.kind != kindPlain {
			delete(c.onlyGrows, name)
		}
	}
	if c.deletion.isStray {
		c.series.strays++
	}
	clear(c.kept)
	c.Witness.Forget(c.passBegan)
	c.witness.Forget(c.passBegan)
}

// checkDeletion returns a Refusal if what has gone cannot be the work of the program.
func (c *cut) checkDeletion() error {
	isFoiled := c.mayBeFoiledRemoval()
	if !c.IsInPlace() || isFoiled && c.deletion.isDoubtful && c.deletion.isMany {
		if c.keepEarly(nil); !c.host.isShared() {
			c.host.config.Audits.ReportVanished(c.host.loserAt(c.path, ".", 0), ErrReplaced.Error())
		}
		return &Refusal{".", ErrReplaced, "change only what is in it"}
	}
	if isFoiled { // although requests explain it
		c.deletion.isDoubtful, c.deletion.isMany = true, true
	}
	for _, e := range c.deletion.files {
		isInUse := c.inUse[e.path] && c.Witness.traceOf(e.path).removal != inRequest || c.writers[e.path+"-wal"] != nil
		if e.kind == kindDatabase && isInUse && !c.kindAt(e.path).hasContent() { // the program's next commits would go to no file
			const reason = "it was deleted while the program had it open"
			c.host.config.Audits.ReportVanished(c.host.loserAt(c.path, e.path, 0), reason)
			return c.refuseDamaged(e.path, errors.New(reason))
		}
	}
	return nil
}

// mayBeFoiledRemoval reports whether all files are gone, and a request has made a few new ones, which would keep rm from removing the
// directory.
func (c *cut) mayBeFoiledRemoval() (is bool) {
	left := len(c.deletion.files)
	if left < foiledMin || c.host.isShared() {
		return false
	}
	for name := range c.eachPath {
		t := c.Witness.traceOf(name)
		if !c.kindAt(name).hasContent() {
			continue
		} else if c.index.entries[name].kind.hasContent() && t.removedAt.IsZero() {
			return false
		}
		is, left = is || t.isReused, left-2
	}
	return is && left >= 0
}
