package sqlite

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// After damage to the store, the service's file may be the last copy of a database.
const (
	reasonLost = "it may have writes that the store has lost by damage"
	remedyLost = "if the key lacks writes, stead keys put-back KEY NAME brings it back; then delete the copy"
)

// markLastCopies marks the files of a damaged slot.
func (r *Replicator) markLastCopies(slot api.Slot) {
	if err := r.ledger.MarkLost(slot); err != nil {
		r.logger.Error("cannot note that the databases of a damaged slot may be last copies", "slot", slot, "error", err)
	}
}

// lossOfLastCopy is lossBy for such a file. pages are all that it has, or nil if they cannot be read.
func (d *database) lossOfLastCopy(content *keystate.Database, pages *dbfile.Changes) (*api.FileWarning, error) {
	if content != nil && pages != nil {
		if areIn, err := pages.AreIn(content); err != nil || areIn {
			return nil, err
		}
	}
	return d.newLoss(api.FileSetAside, reasonLost, remedyLost), nil
}
