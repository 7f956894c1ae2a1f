package nodesvc

import (
	"os"
	"path/filepath"

	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/archiving/replay"
)

// scratchName is the directory of the scratch instances, below logName.
const scratchName = "scratch"

// newFolder returns a Folder that is safe for concurrent use, and the function that frees what it has used. Unless the service is a
// Replayer, it folds only alarms, and copies images that no record follows.
func (n *Node) newFolder() (fold archive.Folder, closeFolder func()) {
	pool := n.newPool()
	return pool.Fold, pool.Close
}

// newPool returns the scratch instances of the service, which the caller closes. Each is a Scratch.
func (n *Node) newPool() *replay.Pool {
	config := replay.Config{Dir: n.dir.scratchDir(), Logger: n.logger}
	if service, isReplayer := n.config.Service.(Replayer); isReplayer {
		config.Open = func(dir string) (replay.Service, error) { return service.OpenScratch(dir) }
	}
	return replay.NewPool(config)
}

// scratchDir returns the directory for files that no later process needs, which may not exist yet. It is empty if the store is in memory.
func (d *dataDir) scratchDir() string {
	if d.path == "" {
		return ""
	}
	return filepath.Join(d.file(logName), scratchName)
}

// emptyScratch deletes what the scratch instances of an earlier process have left.
func (d *dataDir) emptyScratch() error {
	if d.layout != layoutSlots {
		return nil // the name belongs to the service
	}
	return os.RemoveAll(d.scratchDir())
}
