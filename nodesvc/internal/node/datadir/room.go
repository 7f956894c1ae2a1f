package datadir

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
)

// RoomIn returns how many bytes the disk of a directory has free besides its reserve. The directory need not exist yet. If there is no
// disk to measure, the room has no limit.
func RoomIn(dir string, configured uint64) (bytes uint64, isFull bool) {
	if dir == "" {
		return math.MaxUint64, false
	}
	free, size, err := durable.DiskSpace(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return RoomIn(parent, configured)
	}
	if err != nil || size == 0 {
		return math.MaxUint64, false
	}
	kept := fulldisk.Reserve(configured, size)
	return free - min(free, kept), free < kept
}
