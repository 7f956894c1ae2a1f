package perkey

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
)

// CheckImage returns a problem if this machine cannot run images, or if a release with some layers lacks its user or cannot have
// its volumes. It runs no code of the image.
func (k *Keeper) CheckImage(release api.Release, layers []string) error {
	if err := k.checkRunsImages(); err != nil {
		return api.NewProblem(api.CodeInvalid, "it cannot run images: %v", err).WithNext("see docs/services/images.md#what-the-nodes-need")
	}
	if err := network.CheckPort(release.ImageSettings().Port); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("have the program listen on another one, and name it with --port")
	}
	if _, err := imagefs.Layers(layers).User(release.ImageSettings().User, release.Overrides.User != ""); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("give --user a user of the image, or a number")
	}
	if err := k.config.checkVolumes(layers, release.ImageSettings().Volumes); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("name other directories with --volume; for --exclude, change the pattern on the nodes")
	}
	return nil
}

// checkRunsImages tries an overlay and a network, and returns all that is missing.
func (k *Keeper) checkRunsImages() error {
	data, run := k.newRun(), k.newRun()
	defer k.discard(data, nil)
	defer k.discard(run, nil)
	if err := errors.Join(safedir.Trusted.Mkdir(data, 0o700), safedir.Trusted.Mkdir(run, 0o700)); err != nil {
		return err
	}
	var missing []error
	isolation := k.config.isolation(data, 0)
	isolation.Run = run
	if err := k.family.CheckRoot(isolation); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with an overlay fails: %w", err))
	}
	if err := k.checkNetwork(data); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with a network fails: %w", err))
	}
	return errors.Join(missing...)
}
