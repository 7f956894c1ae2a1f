// Package clusterinfo has the few facts of the replicated state that all of its parts read: which cluster it is, its settings and its
// level, and how far its log, its clock and its ring version are.
package clusterinfo

import (
	"time"

	"github.com/stead-io/stead/api"
)

// Info is the head of the replicated state.
type Info struct {
	Cluster    api.ClusterID // "" before the cluster is founded
	Generation uint64
	Number     uint64 // of the ring version
	Index      uint64 // of the last log entry applied
	Level      int    // see api.LevelSupported
	Clock      int64  // highest time of any command so far, in milliseconds
	Settings   api.Settings
}

// Version returns the present ring version.
func (i *Info) Version() api.Version {
	return api.Version{Generation: i.Generation, Number: i.Number}
}

// Time returns the time of the state's clock.
func (i *Info) Time() time.Time { return time.UnixMilli(i.Clock).UTC() }

// HandsOver reports whether nodes hand their slots over: with state managed and hooks. Names and comments call such a cluster
// managed. With state none, slots move to another node at once and without state.
func (i *Info) HandsOver() bool {
	return i.Settings.State == api.StateManaged || i.Settings.State == api.StateHooks
}

// Lends reports whether nodes of the cluster lend their slots while they are away.
func (i *Info) Lends() bool { return i.Level >= api.CacheLevel && !i.HandsOver() }

// ChecksDisks reports whether the cluster recognizes older disks. It needs logs for that.
func (i *Info) ChecksDisks() bool {
	return i.Level >= OlderDisksLevel && i.Settings.State == api.StateManaged
}
