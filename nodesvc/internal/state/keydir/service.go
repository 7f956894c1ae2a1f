package keydir

import (
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

// With localdirs.Config.Locate, one service has the directories of all keys. It cannot be paused or stopped for one of them, so a cut does not wait
// for a file that grows.

// Service is the Program of a cut if one service has all directories.
type Service struct{}

// Signal implements Program.
func (Service) Signal(syscall.Signal) {}

// IsEnding implements Program.
func (Service) IsEnding() bool { return false }

// WasTerminated implements Program.
func (Service) WasTerminated() bool { return false }

// MayMap implements Program.
func (Service) MayMap(uint64, string) bool { return true }

// MayWriteMapped implements Program.
func (Service) MayWriteMapped(uint64, string) bool { return true }

// Touch has the next cut read a path that was written before the directory was watched.
func (d *Directory) Touch(name string) { d.events.note(".", name, dirwatch.Written) }

// Resume is Place for a directory that only the service has changed since it was last equal to the store. The next cut has these
// changes. The error may be localdirs.ErrOutdated.
func (h *Host) Resume(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, h.Placer.AsItIs)
}
