//go:build linux

package keydir

import (
	"os"
	"slices"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// TestAsideIsBounded: of a program that crashes again and again, the first copy and the newest stay. Small ones all do.
func TestAsideIsBounded(t *testing.T) {
	f := func(size int64, want ...int) {
		p := newPair(t)
		p.cut()
		for range 4 {
			p.write("data", "unconfirmed")
			check(t, os.Truncate(p.at("data"), size))
			p.Close()
			p.wake()
		}
		var kept []int
		for i, warning := range p.warnings {
			if _, err := os.Stat(warning.KeptAt); err == nil {
				kept = append(kept, i)
			}
		}
		if !slices.Equal(kept, want) {
			t.Errorf("of the copies of %d bytes, %v are kept", size, kept)
		}
	}
	f(100, 0, 1, 2, 3)
	f(place.AsideBytesMax, 0, 3)
}
