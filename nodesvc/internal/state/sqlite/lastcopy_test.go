//go:build linux

package sqlite

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// TestLastCopy: a large database of a damaged slot is set aside only if it differs from the slot's copy, also after a boot.
func TestLastCopy(t *testing.T) {
	f := func(isCopyOlder bool) *testNode {
		c := newCluster(t, "{key}.db")
		n, slot := c.here, c.view.Slot([]byte("ann"))
		n.succeed("ann", func() {
			n.adding("ann.db")()
			db := connect(t, n.path("ann.db"))
			_, err := db.Exec("CREATE TABLE large AS SELECT randomblob(?)", dbfile.SmallMax)
			check(t, err, db.Close())
		})
		var state bytes.Buffer
		check(t, n.store.Snapshot(slot, &state))
		if isCopyOlder {
			n.succeed("ann", n.adding("ann.db"))
		}
		n.Close()
		n.start()
		n.placeAll()
		check(t, n.store.NoteDamage(slot))
		n.Close()
		path := filepath.Join(n.dir, ledgerName)
		raw, err := os.ReadFile(path)
		check(t, err)
		raw[len(ledger.Magic)+2]++ // the id of the boot
		check(t, n.store.Drop(slot), n.store.RestoreAt(slot, 100, &state), os.WriteFile(path, raw, 0o600))
		n.start()
		n.wantRows("ann", 1)
		return n
	}
	f(true).wantKept(api.FileSetAside, "ann.db", 2)
	f(false).wantNoWarnings()
}
