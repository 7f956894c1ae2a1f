package upgrade

import (
	"math"

	"github.com/stead-io/stead/api"
)

// Nodes and proxies up to f6cd4ee1 name neither their build nor their level. A refusal needs proof, so these functions look for a beat
// that an earlier release sends, and f6cd4ee1 never does.

// IsOldNode reports whether a beat of a node of Stead proves it to be older than f6cd4ee1. Releases before 7ad4e89d send their load
// without the time. The later ones measure the room on the disk of their store, but not its size.
func IsOldNode(registration api.Registration, beat api.Beat) bool {
	if beat.Level > 0 {
		return false
	}
	hasDisk := registration.StoreID != "" && !registration.Volatile
	lacksSize := hasDisk && beat.Store != nil && beat.Store.Room > 0 && beat.Store.Room < math.MaxUint64 && beat.Store.Size == 0
	return beat.Load != nil && beat.Time.IsZero() || lacksSize
}

// IsOldProxy reports whether a beat proves a proxy to be older than f6cd4ee1: it routes, but knows no listed hosts, or none of the control
// API. Nothing tells a proxy of 6d4476ac from one of f6cd4ee1. It stores only the ring and the hosts, and routes correctly at level 16.
func IsOldProxy(beat api.ProxyBeat) bool {
	if beat.Level > 0 {
		return false
	}
	if beat.Domains == nil {
		return beat.Admin != "" && beat.Version != api.Version{}
	}
	return !beat.Domains.API
}

// MisreadsFiles reports whether a node whose build supports only some level would misread the directories of keys in a cluster at another.
// Other kinds of nodes, such as services on an earlier SDK, can run at any level.
func MisreadsFiles(registration api.Registration, supported, level int) bool {
	kind := registration.Kind()
	hasDirectories := kind.RunsPrograms() || kind == api.KindSQLiteFiles || kind == api.KindSQLiteFilesMemory
	return hasDirectories && level >= api.AttributesLevel && supported < api.AttributesLevel
}
