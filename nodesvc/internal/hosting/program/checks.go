package program

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

// checkIsolation returns an error if this machine cannot isolate programs as the settings say.
func (h *Host) checkIsolation() error {
	if err := process.CheckConfinement(); err != nil && h.config.Confine {
		return fmt.Errorf("cannot confine programs: %w; leave out --confine", err)
	}
	if first, _, err := process.PickedPorts(); h.config.MorePorts && (err != nil || first < portEnd) {
		return fmt.Errorf("--more-ports would open the ports of other keys, unless the sysctl net.ipv4.ip_local_port_range begins at %d or above", portEnd)
	}
	if !h.config.Sandbox {
		return nil
	}
	empty := h.NewScratch()
	defer h.Discard(empty, nil)
	err := safedir.Trusted.Mkdir(empty, 0o700)
	if err == nil {
		err = h.family.CheckSandbox(h.config.isolation(empty, 0))
	}
	if err == nil && h.config.OwnNetwork {
		err = h.checkNetwork(empty)
	}
	if err != nil {
		return fmt.Errorf("cannot run programs in a sandbox: %w", err)
	}
	return nil
}

// checkNetwork returns an error unless a sandbox can have a network of its own. data is an empty directory.
func (h *Host) checkNetwork(data string) error {
	own, err := network.New(network.Config{Host: h.networks, Report: func(error) {}})
	if err != nil {
		return err
	}
	defer own.Close()
	isolation := h.config.isolation(data, 0)
	isolation.Network = own
	if err := h.family.CheckSandbox(isolation); err != nil {
		return fmt.Errorf("cannot give it a network of its own, for which a unit's RestrictNamespaces must include net: %w", err)
	}
	return nil
}

// CheckImage returns a problem if this machine cannot run images, or if a release with some layers lacks its user or cannot have
// its volumes. It runs no code of the image.
func (h *Host) CheckImage(release api.Release, layers []string) error {
	if err := h.checkRunsImages(); err != nil {
		return api.NewProblem(api.CodeInvalid, "it cannot run images: %v", err).WithNext("see docs/services/images.md#what-the-nodes-need")
	}
	if err := network.CheckPort(release.ImageSettings().Port); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("have the program listen on another one, and name it with --port")
	}
	if _, err := imagefs.Layers(layers).User(release.ImageSettings().User, release.Overrides.User != ""); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("give --user a user of the image, or a number")
	}
	if err := h.config.checkVolumes(layers, release.ImageSettings().Volumes); err != nil {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err).WithNext("name other directories with --volume; for --exclude, change the pattern on the nodes")
	}
	return nil
}

// checkRunsImages tries an overlay and a network, and returns all that is missing.
func (h *Host) checkRunsImages() error {
	data, run := h.NewScratch(), h.NewScratch()
	defer h.Discard(data, nil)
	defer h.Discard(run, nil)
	if err := errors.Join(safedir.Trusted.Mkdir(data, 0o700), safedir.Trusted.Mkdir(run, 0o700)); err != nil {
		return err
	}
	var missing []error
	isolation := h.config.isolation(data, 0)
	isolation.Run = run
	if err := h.family.CheckRoot(isolation); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with an overlay fails: %w", err))
	}
	if err := h.checkNetwork(data); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with a network fails: %w", err))
	}
	return errors.Join(missing...)
}
