package dbfile

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

const (
	// sumsMax is how many earlier states of a database are recognized if they come back.
	sumsMax = 64
	// Recheck leaves a database alone for restMin after all pages were compared, and for restPerSmall more for each SmallMax bytes.
	// A commit within that time hides damage, so it is as short as the cost allows: SmallMax bytes take a millisecond or a few.
	restMin      = 50 * time.Millisecond
	restPerSmall = 25 * time.Millisecond
)

// signs say how pages that no log has named have come to differ.
type signs struct {
	isSuspect bool
	isBlind   bool // SQLite may have written them
	isOther   bool // another file has the path than that of the accepted state
	isCopy    bool // the file has an earlier time or content than the accepted state, or was overwritten beside a log with commits
	isOlder   bool // one of the first two
	isLapse   bool // its change counter has gone back, and no program has overwritten it
	isMapped  bool // its time has changed without an event, so a program has written it
	isForeign bool // events show that a program has written it without SQLite
	isAudited bool // an audit has found the difference, and keeps what the replicas have
}

// signsOf collects what the files and the events say about a snapshot with a header and a sum.
func (cp *comparer) signsOf(s *snapshot, h dbformat.Header, sum uint64) signs {
	f := cp.file
	old, isForeign := &f.accepted, f.pending.extent == extentForeign
	if f.pending.hasCopiedLog {
		return signs{isSuspect: true, isCopy: true, isOlder: true}
	}
	if f.pending.former != nil {
		return signs{isSuspect: true}
	}
	isOther := old.Inode != s.stat.Ino && !old.isDistrusted
	if !isOther && !h.WAL && old.counter != 0 && h.Counter > old.counter { // each commit without a log raises it
		return signs{}
	}
	events := f.activity.soFar()
	mayHaveCommits := max(events.commit, f.follower.openUntil) > old.moment || s.journal != nil // no journal has the free pages that its writer fills
	isBlind := f.pending.isBlind && (isOther || mayHaveCommits) || s.stat.Nlink > 1
	isKnown := (!isBlind || isOther) && !mayHaveCommits && slices.Contains(f.activity.sums, sum) // SQLite can build the same file twice
	isOlder := isKnown || s.stat.Mtim.Nano() < old.Written
	isCopy := isForeign && old.Written != 0 && (isOlder || !isBlind && s.log != nil)
	isBack := h.Counter < old.counter
	return signs{
		isSuspect: !isBlind || isForeign || isBack, isBlind: isBlind, isOther: isOther, isCopy: isCopy, isOlder: isOlder,
		isLapse: isBack && !isForeign && !f.activity.IsBeingWritten(), isAudited: old.isDistrusted,
		isForeign: events.foreign > old.moment,
		isMapped:  events.write <= old.moment && old.Written != 0 && s.stat.Mtim.Nano() != old.Written,
	}
}

// remember adds the sum of a state that another one follows.
func (a *Activity) remember(sum uint64) {
	if sum != 0 && !slices.Contains(a.sums, sum) {
		a.sums = append(a.sums[max(0, len(a.sums)+1-sumsMax):], sum)
	}
}

// Recheck has the next call of Changes compare all pages, if the database has rested and no log or journal will name the pages of its
// next commit. That commit would pass for the cause of every difference. If it returns true, the caller calls Changes before the service
// writes.
func (f *File) Recheck() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	willBeNamed := f.logs.log.File != nil || f.journals.hasNamed
	if willBeNamed || time.Since(f.comparer.comparedAt) < restMin+restPerSmall*time.Duration(f.stat.Size/SmallMax) {
		return false
	}
	f.pending.suspect(extentAny)
	return true
}

// IsSuspect reports whether Judge has to be called before the changes are replicated. It is false after SQLite's usual commits.
func (c *Changes) IsSuspect() bool { return c.signs.isSuspect }

// IsForeign reports whether a program has written a suspect database without SQLite, as by copying a backup over it.
func (c *Changes) IsForeign() bool { return c.signs.isForeign }

// IsOtherFile reports whether the suspect changes are those of another file that has taken the database's path. Its structure is sound.
func (c *Changes) IsOtherFile() bool { return c.signs.isOther }

// IsCopy reports whether a suspect database seems to be from an earlier time than the accepted state.
func (c *Changes) IsCopy() bool { return c.signs.isCopy }

// Judge compares suspect changes with what the replicas have. isRequested says that a request may have replaced the database on purpose.
// The error wraps ErrDamaged if the changes are no write: the store wins. If they may be one or not, doubt says why: the caller keeps what
// the replicas have, tells the operator, and replicates them.
func (c *Changes) Judge(stored dbformat.Content, isRequested bool) (doubt string, err error) {
	if c.covered.former != nil {
		return c.covered.former.judge(stored)
	}
	first := make([]byte, stored.PageSize())
	if err := stored.ReadPage(1, first); err != nil {
		return "", err
	}
	was, _ := dbformat.ParseHeader(first) // zero if it is damaged
	is, _ := dbformat.ParseHeader(c.next.head[:])
	s, isBack := c.signs, is.Counter < was.Counter && is.Schema <= was.Schema // VACUUM INTO begins to count again, and raises the other one
	if !is.WAL && is.Counter > was.Counter || s.isBlind && !isBack && !s.isCopy {
		return "", nil
	}
	number, flipped, err := c.unnamedDifference(stored)
	switch err = errors.Join(err, c.Check()); {
	case err != nil || flipped == 0:
		return "", err
	case flipped == 1 && !s.isBlind && !s.isMapped:
		return "", errOneBit(number)
	case s.isCopy && !isRequested && !s.isOlder && !s.isLapse:
		return "", ErrOverwritten
	case s.isLapse || s.isCopy && !isRequested:
		return "", fmt.Errorf("%w: it seems to be an older copy, and no request has put it there", dbformat.ErrDamaged)
	case s.isAudited:
		return "", nil
	case s.isCopy || isBack:
		return DoubtOlder, nil
	case isRequested && c.covered.extent == extentForeign: // the service has written the whole file
		return "", nil
	}
	return doubtOfPage(number), nil
}

func errOneBit(number uint32) error {
	return fmt.Errorf("%w: one bit of page %d has changed, and no commit explains that", dbformat.ErrDamaged, number)
}

func doubtOfPage(number uint32) string {
	return fmt.Sprintf("its page %d has changed, and no commit explains that", number)
}

// judge is Changes.Judge for a page that had changed before a transaction wrote it.
func (p *formerPage) judge(stored dbformat.Content) (doubt string, err error) {
	if p.number > stored.PageCount() || len(p.content) != stored.PageSize() {
		return doubtOfPage(p.number), nil
	}
	was := make([]byte, stored.PageSize())
	if err := stored.ReadPage(p.number, was); err != nil {
		return "", err
	}
	switch flippedBits(p.number, p.content, was) {
	case 0:
		return "", nil
	case 1:
		return "", errOneBit(p.number)
	}
	return doubtOfPage(p.number), nil
}

// flippedBits returns in how many bits two versions of a page differ. It clears what is incidental in both.
func flippedBits(number uint32, is, was []byte) (flipped int) {
	if number == 1 {
		*(*pagehash.Header)(is), *(*pagehash.Header)(was) = pagehash.Header(is).Essence(), pagehash.Header(was).Essence()
	}
	for i := range is {
		flipped += bits.OnesCount8(is[i] ^ was[i])
	}
	return flipped
}

// unnamedDifference returns a page that differs from the store although no log has named it, and in how many bits such pages differ:
// 0, 1 or more. Free pages do not count: a transaction may fill them and roll back, and without a journal on disk it leaves no other trace.
func (c *Changes) unnamedDifference(stored dbformat.Content) (found uint32, flipped int, err error) {
	if c.covered.hasCopiedLog || stored.PageSize() != c.PageSize() || stored.PageCount() != c.PageCount() && !c.covered.has(1) {
		return 1, 2, nil
	}
	isFree, err := btree.FreeLeaves(stored)
	if err != nil {
		return 0, 0, err
	}
	is, was := make([]byte, c.PageSize()), make([]byte, c.PageSize())
	for _, number := range c.numbers {
		if flipped > 1 || number > stored.PageCount() || c.covered.has(number) || isFree[number] {
			continue
		}
		if err := errors.Join(c.ReadPage(number, is), stored.ReadPage(number, was)); err != nil {
			return 0, 0, err
		}
		if more := flippedBits(number, is, was); more > 0 {
			found, flipped = number, flipped+more
		}
	}
	return found, flipped, nil
}
