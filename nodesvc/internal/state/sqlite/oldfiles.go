package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// A foreign file was there at the start, and neither the ledger nor the store knows it. A crash leaves such files, with writes that no
// response has confirmed, and these are set aside. But an old file has data that no sidecar with this store has seen. It stays where it is,
// and its key is not served until the cluster has that database.

// stoppedName is a file in the sidecar's data directory. It says that the last process has stopped in order, and left no foreign file.
const stoppedName = "sqlite.stopped"

// OldFile returns the path of a foreign file that has content, or "". The node knows the ring.
func (r *Replicator) OldFile() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, files := range r.foreign {
		for _, file := range files {
			if path := r.config.Pattern.PathOf(r.node.View().Slot([]byte(key)), []byte(key), file); hasContent(path) {
				return path
			}
		}
	}
	return ""
}

func hasContent(path string) bool {
	stamp, err := dbfile.StampOf(path)
	return !errors.Is(err, fs.ErrNotExist) && (err != nil || stamp.Size+stamp.LogSize > 0)
}

// checkOldFiles returns a problem if the key has an old file of a database that the cluster lacks.
func (k *keyFiles) checkOldFiles() error {
	r := k.replicator
	r.mu.Lock()
	foreign := r.foreign[string(k.key)]
	r.mu.Unlock()
	if len(foreign) == 0 {
		return nil
	}
	stored, err := r.config.Store.Files(k.slot.number, k.key)
	if err != nil {
		return err
	}
	for _, file := range foreign {
		if path := r.config.Pattern.PathOf(k.slot.number, k.key, file); !slices.Contains(stored, file) && r.isOld(path) {
			return api.NewProblem(api.CodeStateUnusable, "%s was there before the sidecar, and the cluster does not have it", path).
				WithNext("bring it into the cluster with stead import --sqlite '%s', or move it away", r.config.Pattern)
		}
	}
	return nil
}

// isOld reports whether a foreign file is from before the node has joined, or older than its store.
func (r *Replicator) isOld(path string) bool {
	born := dbfile.BornAt(path)
	isOlderThanStore := born != 0 && born <= dbfile.BornAt(r.config.StoreDir)
	return hasContent(path) && (!r.config.HasJoined() || isOlderThanStore)
}

// takeAdded removes the files from unknown that were put into the directory while no sidecar ran. They are replicated like those that
// appear while one runs.
func (r *Replicator) takeAdded(unknown map[string]dbpath.Found) error {
	marker := filepath.Join(r.config.DataDir, stoppedName)
	if err := os.Remove(marker); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	for path := range unknown {
		r.early[path] = true
	}
	clear(unknown)
	return durable.SyncNames(r.config.DataDir)
}

// noteStop tells the next process that the ledger has all databases in the directory.
func (r *Replicator) noteStop() {
	if r.config.HasJoined() && len(r.foreign) == 0 && len(r.early) == 0 {
		_ = os.WriteFile(filepath.Join(r.config.DataDir, stoppedName), nil, 0o600) // without it, added files are foreign
	}
}
