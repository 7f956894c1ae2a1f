//go:build linux

package keydir

import (
	"os"
	"testing"
	"time"
)

// get is a safe request that does something. It returns whether its cut has replicated.
func (p *pair) get(do func()) bool {
	p.t.Helper()
	p.AddRequests(1)
	do()
	p.AddRequests(-1)
	isChanged, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, MayDeferTimes: true})
	check(p.t, err)
	return isChanged
}

// newSession returns a key with a session's file, and a function that renews its time.
func newSession(t *testing.T) (p *pair, renew func()) {
	p = newPair(t)
	p.write("session", "user|ann")
	p.cut()
	now := p.baseline.index.Entries["session"].ModifiedAt()
	return p, func() {
		now = now.Add(time.Second)
		check(t, os.Chtimes(p.at("session"), now, now))
	}
}

// TestRenewedTimeWaits for a write, for touchDelay or for the program's end. Anything else that a read changes does not.
func TestRenewedTimeWaits(t *testing.T) {
	f := func(name string, end func(p *pair, renew func()) (isReplicated bool)) {
		t.Run(name, func(t *testing.T) {
			p, renew := newSession(t)
			for range 3 {
				if p.get(renew) || p.get(func() {}) || !p.MayChange() {
					t.Fatal("a read has replicated a time, or no cut is due")
				}
			}
			if !end(p, renew) {
				t.Error("nothing was replicated")
			}
			if here, there := describe(t, p.Path()), describe(t, p.elsewhere()); here["/session"] != there["/session"] {
				t.Errorf("it is %q here, and %q there", here, there)
			}
		})
	}
	f("write", func(p *pair, _ func()) bool { return p.cut() > 0 })
	f("delay", func(p *pair, _ func()) bool {
		p.baseline.touched.since = time.Now().Add(-touchDelay - time.Second)
		return p.get(func() {})
	})
	f("much later time", func(p *pair, _ func()) bool {
		stored := p.baseline.index.Entries["session"].ModifiedAt()
		return p.get(func() { check(t, os.Chtimes(p.at("session"), time.Time{}, stored.Add(touchDelay+time.Second))) })
	})
	f("content", func(p *pair, _ func()) bool { return p.get(func() { p.write("session", "user|bob") }) })
	if testing.Short() {
		return
	}
	f("sleep", func(p *pair, _ func()) bool {
		before := p.sent
		p.sleep()
		p.wake()
		return p.sent > before
	})
	f("job", func(p *pair, renew func()) bool { renew(); return p.get(func() {}) })
	f("mode", func(p *pair, _ func()) bool { return p.get(func() { check(t, os.Chmod(p.at("session"), 0o600)) }) })
	f("earlier time", func(p *pair, _ func()) bool {
		return p.get(func() { check(t, os.Chtimes(p.at("session"), time.Time{}, time.Unix(1, 0))) })
	})
}

// TestLateCheckpointHasItsTime: in WAL mode, a database's file keeps its old time until a checkpoint.
func TestLateCheckpointHasItsTime(t *testing.T) {
	p, then := newPair(t), time.Now().Add(-time.Hour)
	db := connect(t, p.at("notes.db"), "PRAGMA journal_mode=WAL; "+insertRow)
	check(t, os.Chtimes(p.at("notes.db"), then, then))
	p.cut()
	check(t, db.Close())
	p.cut()
	if stored := p.baseline.index.Entries["notes.db"].ModifiedAt(); !stored.After(then) {
		t.Errorf("the store has the time %v", stored)
	}
}

// TestRenewedTimeIsNoDifference for an audit, or for the wake after a crash.
func TestRenewedTimeIsNoDifference(t *testing.T) {
	p, renew := newSession(t)
	p.get(renew)
	_, err := p.Audit(func() error { p.get(func() {}); return nil }, true)
	check(t, err)
	p.get(renew)
	p.Close()
	p.wake()
	if len(p.warnings) > 0 {
		t.Fatalf("%+v", p.warnings)
	}
}
