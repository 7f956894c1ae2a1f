package dbfile

import (
	"cmp"
	"maps"
	"slices"
)

// pending is what may differ from the state that was accepted last.
type pending struct {
	pages  map[uint32]struct{}
	extent extent
	damage error // commits have vanished from the log
	// isBlind says that SQLite may have written pages that no log has named.
	isBlind bool
	// hasCopiedLog says that no connection has written the log, so its frames prove nothing.
	hasCopiedLog bool
	// isAttached says that a journal waits for the commit of several databases, which has no event of this one's files.
	isAttached bool
	// isOwed says that an open transaction has written pages, which its journal will name when it has ended.
	isOwed bool
	former *formerPage
}

// formerPage is a page as a transaction has found it, although the accepted state has another one.
type formerPage struct {
	number  uint32
	content []byte
}

// extent says which pages may have changed.
type extent uint8

const (
	extentNamed   extent = iota // those that a log or journal has named
	extentAny                   // SQLite may have changed any
	extentForeign               // another program may have changed any
)

func (p *pending) add(page uint32) {
	if p.pages == nil {
		p.pages = map[uint32]struct{}{}
	}
	p.pages[page] = struct{}{}
}

func (p *pending) has(page uint32) bool {
	_, found := p.pages[page]
	return found
}

// widen says that SQLite, too, may have written any page.
func (p *pending) widen(to extent) { p.extent, p.isBlind = max(p.extent, to), true }

// suspect has all pages compared, although the log has named what SQLite has written.
func (p *pending) suspect(to extent) { p.extent = max(p.extent, to) }

// merge adds what another one has.
func (p *pending) merge(other pending) {
	for page := range other.pages {
		p.add(page)
	}
	p.former = cmp.Or(other.former, p.former)
	p.hasCopiedLog = p.hasCopiedLog || other.hasCopiedLog
	if p.extent, p.isBlind = max(p.extent, other.extent), p.isBlind || other.isBlind; p.damage == nil {
		p.damage = other.damage
	}
}

func (p *pending) isEmpty() bool {
	return p.extent == extentNamed && len(p.pages) == 0 && p.damage == nil && !p.isOwed
}

// numbers returns the pages to look at in a database of count pages, in ascending order. more are further ones. If it has grown from
// before pages, all new ones are among them.
func (p *pending) numbers(before, count uint32, more []uint32) []uint32 {
	var numbers []uint32
	if p.extent == extentNamed {
		numbers = slices.AppendSeq(slices.Clone(more), maps.Keys(p.pages))
		numbers = slices.DeleteFunc(numbers, func(number uint32) bool { return number == 0 || number > min(before, count) })
		slices.Sort(numbers)
		numbers = slices.Compact(numbers)
	} else {
		before = 0
	}
	for number := before + 1; number <= count; number++ {
		numbers = append(numbers, number)
	}
	return numbers
}
