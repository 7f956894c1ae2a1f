package sqlite

import (
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// After damage to the store, the service's file may be the last copy of a database.
const (
	// versionLost is the version of such a file. It is set aside before it is overwritten or removed.
	versionLost = versionUnknown - 1

	reasonLost = "it may have writes that the store has lost by damage"
	remedyLost = "stead keys put-back KEY NAME brings it back; then delete the copy"
)

// Open opens the service's file of a database to read it.
func (p Pattern) Open(name keystate.Name) (*os.File, error) {
	if err := p.check(name.Slot, name.Key, name.File); err != nil {
		return nil, err
	}
	return safedir.Trusted.Open(p.path(name.Slot, name.Key, name.File))
}

// damageEnded marks the files that may be last copies, see keystate.Store.OnDamageEnd. What a copy of the slot has is newer than the files.
func (r *Replicator) damageEnded(slot api.Slot, isAccepted bool) {
	for _, key := range r.ledger.keys(slot) {
		for _, e := range r.ledger.ofKey(slot, []byte(key)) {
			name := keystate.Name{Slot: slot, Key: []byte(key), File: e.file}
			stored, _ := r.config.Store.Info(name) // after an error, the database counts as missing
			mayBeNewer := isAccepted || stored.Version == 0
			if mayBeNewer && e.version != 0 && e.version != stored.Version {
				r.ledger.update(name, func(e *entry) { e.version = versionLost })
			}
		}
	}
}
