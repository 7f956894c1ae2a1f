package sqlite

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// CheckImport returns the error with which Import would refuse a key or a file's name.
func (r *Replicator) CheckImport(key []byte, file string) error {
	view := r.node.View()
	if view == nil {
		return api.NewProblem(api.CodeNoRing, "")
	}
	return r.checkName(keystate.Name{Slot: view.Slot(key), Key: key, File: file})
}
