package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// applyWait is how long the store may have a record before it says so.
const applyWait = 250 * time.Millisecond

// verifyStandbys compares a part of the standbys with the store, see nodesvc.Verifier. Takeovers wait for one step at most.
func (r *Replicator) verifyStandbys(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	for _, k := range r.keysInMemory() {
		for _, d := range k.list() {
			for done, isDone := uint32(0), int(k.slot.number)%parts != part; !isDone; {
				if !k.turn.await(ctx) {
					return ctx.Err()
				}
				done, isDone = d.verifyStandby(done)
				if k.turn.end(); !isDone {
					if err := pace(2 * audit.StepSize); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

// verifyStandby compares the pages that follow those that are done. The caller has the turn.
func (d *database) verifyStandby(done uint32) (_ uint32, isDone bool) {
	if d.standbyStamp == (dbfile.Stamp{}) {
		return done, true
	}
	content, closeContent, _ := d.stored() // after an error the node stops
	defer closeContent()
	if content == nil {
		return done, true
	}
	last := min(content.PageCount(), done+uint32(audit.StepSize/content.PageSize()))
	if d.checkStandby(content, done, last, pageSet{}) {
		return last, last == content.PageCount()
	}
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	d.wrong, d.key.slot.preparation.isBehind = pageSet{all: true}, true // so another one is written
	return last, true
}

// checkStandbyStamp compares all of the standby at once if something else has written or removed it.
func (d *database) checkStandbyStamp(content dbformat.Content, wrong pageSet) {
	if stamp, _ := dbfile.StampOf(d.standbyPath()); d.standbyStamp != (dbfile.Stamp{}) && stamp != d.standbyStamp {
		d.checkStandby(content, 0, content.PageCount(), wrong)
	}
}

// checkStandby sets the standby aside if it differs in pages that are not known to be outdated, and reports whether it stays.
func (d *database) checkStandby(content dbformat.Content, done, last uint32, wrong pageSet) (isSound bool) {
	for isRepeated := false; ; isRepeated = true {
		d.replicator.mu.Lock()
		changed := pageSet{wrong.all || d.wrong.all, slices.Concat(wrong.numbers, d.wrong.numbers)}
		d.replicator.mu.Unlock()
		if changed.all { // the next update compares every page
			return true
		}
		err := d.compareStandby(content, done, last, changed.sorted())
		if err == nil {
			return true
		} else if isRepeated {
			d.discardStandby(err)
			return false
		}
		time.Sleep(applyWait)
	}
}

// compareStandby compares the pages after done up to last, except those that the store has changed since.
func (d *database) compareStandby(content dbformat.Content, done, last uint32, changed []uint32) error {
	file, err := audit.OpenDatabase(func(suffix string) (*os.File, error) { return os.Open(d.standbyPath() + suffix) }, nil)
	if err != nil {
		return err
	}
	defer file.Close()
	if file.PageSize() != content.PageSize() || dbformat.SizeOf(file) != d.standbyStamp.Size {
		return errors.New("its size has changed")
	}
	is, shouldBe := make([]byte, content.PageSize()), make([]byte, content.PageSize())
	for number := done + 1; number <= min(last, file.PageCount()); number++ {
		if err := errors.Join(file.ReadPage(number, is), content.ReadPage(number, shouldBe)); err != nil {
			return err
		}
		if _, isChanged := slices.BinarySearch(changed, number); !isChanged && !pagehash.AreEqual(number, is, shouldBe) {
			return fmt.Errorf("its page %d differs from that of the replicas", number)
		}
	}
	return nil
}

// discardStandby sets a damaged standby aside, and tells the operator.
func (d *database) discardStandby(damage error) {
	path := d.standbyPath()
	reason := "its standby " + path + " is written again: " + damage.Error()
	if d.standbyStamp = (dbfile.Stamp{}); d.moveAside(path, reason) != nil { // it has no write that would be worth a copy
		_ = os.Remove(path) // otherwise its pages are compared before it is used
		d.setWrong()
		d.replicator.warnLost(d.path, reason)
	}
}
