package datadir

import (
	"errors"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

// ErrRebuilt is the error of a node whose cluster has become the successor of a lost one, by `stead restore --new-cluster`. Keys
// have other slots there. Close the node and open it again. If it has stored anything, Close returns ErrForeignDirectory and
// keeps the data.
var ErrRebuilt = errors.New("the cluster was rebuilt from a backup: start the node again")

// releasedLogName is the name of the log's directory while it is deleted.
const releasedLogName = "log.released"

// IsRebuilt reports whether the store's cluster has got another hash key.
func (d *Dir) IsRebuilt(cluster api.ClusterID, settings api.Settings) bool {
	own, known := d.StoredLayout()
	return known && d.layout == LayoutSlots && own.Cluster == cluster && settings.HashKey != "" && own.HashKey != settings.HashKey
}

// Release deletes the log, and then which cluster the store belongs to. After a crash in between, the next start does it again.
func (d *Dir) Release() error {
	if d.Path == "" {
		return nil
	}
	released := d.File(releasedLogName)
	if err := errors.Join(os.RemoveAll(released), d.SetHasLog(false)); err != nil {
		return err
	}
	if err := os.Rename(d.File(LogName), released); err != nil {
		return err
	}
	if err := errors.Join(durable.SyncNames(d.Path), os.RemoveAll(released)); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Identity.Home = nil
	return d.saveIdentity()
}
