package node

import (
	"errors"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// TestRepairsAreBounded: each process counts its damage once.
func TestRepairsAreBounded(t *testing.T) {
	config := Config{DataDir: t.TempDir()}
	if MayRepair(config, errors.New("no damage")) || MayRepair(Config{}, sticky.ErrDamaged) {
		t.Error("there is nothing to repair")
	}
	for start := range datadir.RepairsMax + 1 {
		datadir.NotedDamage.Delete(config.DataDir)
		if first, again := MayRepair(config, sticky.ErrDamaged), MayRepair(config, sticky.ErrDamaged); first != (start < datadir.RepairsMax) || again != first {
			t.Errorf("after %d repairs: %t, then %t", start, first, again)
		}
	}
}
