package releases

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// BeginTrial returns the run of a scratch key, of which only the exported fields may be used. It is nil if the release has been removed.
func (h *Host) BeginTrial(ctx context.Context, choice releasecall.Choice) (*Run, error) {
	if choice.Program == "" {
		return &Run{}, nil
	}
	if !h.IsAllowed {
		return nil, errNotAllowed
	}
	program, _ := h.node.Restrictions.Programs().Program(choice.Program)
	release := program.Release(choice.Release)
	if !release.CanRun() {
		return nil, nil
	}
	placed, layers, err := h.files.getAll(ctx, release)
	if err != nil {
		return nil, fmt.Errorf("cannot get its files: %w", err)
	}
	return &Run{Release: release, Files: placed.path(), Layers: pathsOf(layers), Env: environment(release, nil)}, nil
}

// KeyWithoutProgram returns a key of this node's store that runs the sidecar's own command, or nil.
func (h *Host) KeyWithoutProgram() ([]byte, error) {
	for number := range 1 << h.node.View().Settings.SlotBits {
		slot := api.Slot(number)
		keys, err := h.Store.DirectoryKeys(slot)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			settings, err := h.load(slot, key)
			if err != nil || settings.Program == "" {
				return key, err
			}
		}
	}
	return nil, nil
}
