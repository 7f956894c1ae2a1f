package sqlite

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Stored is a database that the replicas have.
type Stored struct {
	Key   []byte
	File  string // what stands for the * in the pattern
	Bytes int64
}

// Databases returns the databases of a slot. The node may have an old replica of it: the caller checks that the node serves the slot.
func (r *Replicator) Databases(slot api.Slot) (all []Stored, err error) {
	for info, err := range r.config.Store.Infos(slot) {
		if err != nil {
			return nil, err
		}
		all = append(all, Stored{Key: info.Key, File: info.File, Bytes: info.Size})
	}
	return all, nil
}

// Export returns one of a key's databases as it is now. The caller closes it. If there is none, the error is fs.ErrNotExist.
func (r *Replicator) Export(ctx context.Context, key []byte, file string) (database *keystate.Database, err error) {
	err = r.node.Read(ctx, key, func() (err error) {
		if database != nil {
			_ = database.Close() // read is called again
		}
		database, err = r.config.Store.Database(keystate.Name{Slot: r.node.View().Slot(key), Key: key, File: file})
		return err
	})
	if err != nil && database != nil {
		_ = database.Close()
		database = nil
	}
	return database, err
}
