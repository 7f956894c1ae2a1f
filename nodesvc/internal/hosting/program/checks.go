package program

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// ErrRoot is wrapped by the error of a sidecar that root has started, and that cannot give its programs another user.
var ErrRoot = errors.New("cannot keep programs from the files of root")

// Try returns an error if this machine cannot isolate programs as a Config says. It uses the Config's DataDir as an empty directory.
func Try(config Config) error {
	h, err := newHost(config)
	if err != nil {
		return err
	}
	defer h.Close()
	return h.checkIsolationIn(config.DataDir)
}

// checkIsolation returns an error if this machine cannot isolate programs as the settings say.
func (h *Host) checkIsolation() error {
	empty := h.NewScratch()
	defer h.Discard(empty, nil)
	if err := safedir.Trusted.Mkdir(empty, 0o700); err != nil {
		return err
	}
	return h.checkIsolationIn(empty)
}

func (h *Host) checkIsolationIn(empty string) error {
	if err := process.CheckConfinement(); err != nil && h.config.Confine {
		return fmt.Errorf("cannot confine programs: %w", err)
	}
	if err := process.CheckFileConfinement(); err != nil && h.config.ConfineFiles {
		return fmt.Errorf("cannot keep programs from each other's files: %w", err)
	}
	if first, _, err := process.PickedPorts(); h.config.MorePorts && (err != nil || first < portEnd) {
		return fmt.Errorf("--more-ports would open the ports of other keys, unless the sysctl net.ipv4.ip_local_port_range begins at %d or above", portEnd)
	}
	if h.config.HasOtherUser {
		if err := process.CheckOtherUser(h.config.isolation(empty, 0)); err != nil {
			return fmt.Errorf("%w: %w", ErrRoot, err)
		}
	}
	if !h.config.Sandbox {
		return nil
	}
	err := h.family.CheckSandbox(h.config.isolation(empty, 0))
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
	if err := h.checkRunsFirst(release); err != nil {
		return api.NewProblem(api.CodeInvalid, "it cannot make an image's program process 1: %v", err).WithNext("deploy with --like-docker=false")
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
	isolation, err := h.scratchIsolation()
	defer h.Discard(isolation.Data, nil)
	defer h.Discard(isolation.Run, nil)
	if err != nil {
		return err
	}
	var missing []error
	if err := h.family.CheckRoot(isolation, false); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with an overlay fails: %w", err))
	}
	if err := h.checkNetwork(isolation.Data); err != nil {
		missing = append(missing, fmt.Errorf("a sandbox with a network fails: %w", err))
	}
	return errors.Join(missing...)
}

// checkRunsFirst tries a namespace and a /proc for process 1, if the release needs them.
func (h *Host) checkRunsFirst(release api.Release) error {
	if !release.LikeDocker {
		return nil
	}
	isolation, err := h.scratchIsolation()
	defer h.Discard(isolation.Data, nil)
	defer h.Discard(isolation.Run, nil)
	if err != nil {
		return err
	}
	return h.family.CheckRoot(isolation, true)
}

// scratchIsolation returns one with two empty directories. The caller discards them, also after an error.
func (h *Host) scratchIsolation() (process.Isolation, error) {
	isolation := h.config.isolation(h.NewScratch(), 0)
	isolation.Run = h.NewScratch()
	return isolation, errors.Join(safedir.Trusted.Mkdir(isolation.Data, 0o700), safedir.Trusted.Mkdir(isolation.Run, 0o700))
}
