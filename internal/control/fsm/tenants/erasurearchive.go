package tenants

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
)

// Limits of the erasures in the archiver's order, which each of its beats gets. The others wait.
const (
	orderedErasuresMax = 256
	orderedKeyBytesMax = 128 << 10
)

// remainingArchivesMax is how many former archives an erasure names.
const remainingArchivesMax = 3

// ArchiveErasures returns the oldest erasures that wait for the archive.
func (v View) ArchiveErasures() (list []api.ArchiveErasure) {
	size := 0
	for _, e := range v.parts.Erasures.Open {
		if e.AwaitsArchive && e.Position != nil && len(list) < orderedErasuresMax && size < orderedKeyBytesMax {
			list, size = append(list, api.ArchiveErasure{ID: e.ID, Key: e.Key, Slot: e.Slot, Position: *e.Position}), size+len(e.Key)
		}
	}
	return list
}

// ErasedInArchive takes the archiver's confirmations. One for an earlier position does not count: the key was deleted again since.
func (t *Txn) ErasedInArchive(list []api.ArchiveErased) {
	if len(list) == 0 {
		return
	}
	all := &t.state.parts.Erasures
	open := slices.Clone(all.Open)
	all.Open = open
	for _, erased := range list {
		i := slices.IndexFunc(open, func(e erasure) bool { return e.ID == erased.ID })
		if i >= 0 && open[i].AwaitsArchive && open[i].Position != nil && *open[i].Position == erased.Position {
			open[i].AwaitsArchive, open[i].InArchive = false, erased.Remains
			open[i].Unknown = open[i].Unknown && !erased.Found
		}
	}
	all.endFinished(t)
}

// remainsIn says which archives may still have the key.
func (e *erasure) remainsIn(a *archives.State) (remains []string) {
	if e.InArchive != "" {
		remains = append(remains, e.InArchive)
	}
	if a.Current != nil && a.Current.Versioned && e.InArchive != api.ArchiveKeepsVersions {
		remains = append(remains, api.ArchiveKeepsVersions)
	}
	if former := a.Former; len(former) > 0 {
		var names []string
		for _, f := range former[:min(len(former), remainingArchivesMax)] {
			names = append(names, f.ID)
		}
		if more := len(former) - len(names); more > 0 {
			names = append(names, fmt.Sprintf("and %d more", more))
		}
		remains = append(remains, "former archives may have the key until stead archive drop deletes them: "+strings.Join(names, ", "))
	}
	return remains
}
