package releases

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
)

// RunsImage reports whether a key's next start tries a container image. A key that does not exist would get the default program.
func (h *Host) RunsImage(key []byte, exists bool) (runs bool, err error) {
	view, programs := h.node.View(), h.node.Restrictions.Programs()
	s := keysettings.Settings{Program: programs.Default()}
	if exists {
		s, err = h.load(view.Slot(key), key)
	}
	var choices []api.Release
	if s.Program != "" {
		choices = s.Choices(programs, view.Hash(key))
	}
	return len(choices) > 0 && choices[0].Image != nil, err
}

// FormerVolumes returns those of the release that has last written the key's files.
func (r *Run) FormerVolumes() []string {
	program, _ := r.host.node.Restrictions.Programs().Program(r.settings.Program)
	return program.Release(r.Former()).ImageSettings().Volumes
}
