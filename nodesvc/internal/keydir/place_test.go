//go:build linux

package keydir

import (
	"os"
	"testing"
)

// TestInterruptedPlacement: the files that it has made are no writes of a program, also if the key has changed since.
func TestInterruptedPlacement(t *testing.T) {
	p := newPair(t)
	p.write("a", "before")
	p.cut()
	placement, err := p.there.newPlacement(1, key, Leftovers{})
	check(t, err, os.MkdirAll(placement.data, 0o700))
	check(t, placement.createMissing([]string{"a"}))
	placement.stored.Close()
	p.write("a", "after!")
	p.wantReplicated()
}
