package node

import (
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
)

// isDiskFull reports whether the disk of the data directory is in its reserve.
func (c Config) isDiskFull() bool {
	_, isFull := datadir.RoomIn(c.DataDir, c.DiskReserve)
	return isFull
}

// isServiceFull reports whether the disk of the service is nearly full.
func (c Config) isServiceFull() bool {
	_, isFull := datadir.RoomIn(c.ServiceDir, c.DiskReserve)
	return isFull
}

// isDiskShort reports whether the disk of the data directory has less than a tenth free besides its reserve. It says so before the disk is
// full, because a purge needs room for the tables that it rewrites.
func (c Config) isDiskShort() bool {
	free, size, err := durable.DiskSpace(c.DataDir)
	return err == nil && free < fulldisk.Reserve(c.DiskReserve, size)+size/10
}
