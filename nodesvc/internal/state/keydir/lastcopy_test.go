//go:build linux

package keydir

import (
	"bytes"
	"os"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// TestLastCopies: only a directory that damage has cost the store returns. However the damage ends, files that the store lacks are kept.
func TestLastCopies(t *testing.T) {
	var empty, older, current bytes.Buffer
	f := func(name string, wantLastCopy bool, wantAside int, events ...func(*pair)) {
		t.Helper()
		p := newPair(t)
		p.here.Local.ProtectLastCopies()
		save := func(to *bytes.Buffer) {
			to.Reset()
			check(t, p.store.Snapshot(1, to))
		}
		save(&empty)
		p.write("note", "old")
		p.cut()
		save(&older)
		p.write("note", "newer")
		p.sleep()
		save(&current)
		check(t, os.Mkdir(p.baseline.stamps.Path+".new", 0o700)) // no new file can be written, as on a full disk
		for _, event := range events {
			event(p)
		}
		isLastCopy := p.here.Local.IsLastCopy(1, key)
		check(t, p.here.Remove(1, key, place.Leftovers{}))
		if isLastCopy != wantLastCopy || len(p.warnings) != wantAside {
			t.Errorf("%s: last copy: %t, set aside: %+v", name, isLastCopy, p.warnings)
		}
	}
	damage := func(p *pair) { check(t, p.store.NoteDamage(1)) }
	drop := func(p *pair) { check(t, p.store.Drop(1)) }
	force := func(p *pair) { p.store.AcceptDamage(1) }
	copyOf := func(state *bytes.Buffer) func(*pair) {
		return func(p *pair) { check(t, p.store.RestoreAt(1, 100, state)) }
	}
	deletion := func(p *pair) {
		for record, err := range p.store.Install(1, key, nil) {
			check(t, err, p.replicate([][]byte{record}))
		}
	}
	f("lost", true, 1, drop, damage, force)
	f("lost, and a crash during the force", true, 1, drop, damage, force, damage, force)
	f("not lost", false, 0, damage, force)
	f("deleted without damage", false, 0, deletion)
	f("deleted", false, 1, deletion, damage, force)
	f("deleted by a copy", false, 1, copyOf(&empty), damage, force)
	f("dropped", false, 1, damage, drop)
	f("an older copy", false, 1, damage, copyOf(&older))
	f("an equal copy", false, 0, damage, copyOf(&current))
}
