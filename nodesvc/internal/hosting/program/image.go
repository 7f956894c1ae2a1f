package program

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

const (
	// imagePath is PATH in an image that sets none, as in Docker.
	imagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// searchDelayMin is the least time between two searches for databases outside of the volumes.
	searchDelayMin = 5 * time.Second
	// warnedMax is how many of these are named for one start of a program.
	warnedMax = 5
)

// image is what a program knows of its container image.
type image struct {
	api.ImageSettings
	layers imagefs.Layers
	user   imagefs.User
	env    []string // the image's own, above some defaults
	warned []string // see WarnOfDatabases
}

func (l *launcher) isImage() bool { return l.Run.Release.Image != nil }

// readImage returns nil if the run has no image. Only a user that an operator has named can be root.
func (l *launcher) readImage() (*image, error) {
	if !l.isImage() {
		return nil, nil
	}
	if !l.host.config.Sandbox {
		return nil, errors.New("the release is an image, and the node has no --sandbox")
	}
	release := l.Run.Release
	i := &image{ImageSettings: release.ImageSettings(), layers: l.Run.Layers}
	var err error
	i.user, err = i.layers.User(i.User, release.Overrides.User != "")
	if err != nil {
		return nil, err
	}
	// tini would warn that it is not the first process.
	i.env = append([]string{"PATH=" + imagePath, "HOME=" + i.user.Home, "HOSTNAME=" + hostName(), "TINI_SUBREAPER=1"}, release.Image.Env...)
	return i, nil
}

func hostName() string {
	name, _ := os.Hostname()
	return cmp.Or(name, "localhost")
}

// data returns what {data} stands for.
func (i *image) data() string {
	if len(i.Volumes) == 0 {
		return process.SandboxTemporary
	}
	return i.Volumes[0]
}

// root returns the file system of the image's program. Some programs do not start unless they can look up the machine's name.
func (i *image) root() *process.Root {
	files := map[string]string{"/etc/resolv.conf": string(network.ResolverFile()), "/etc/hosts": network.HostsFile(hostName())}
	maps.Copy(files, i.user.Files)
	return &process.Root{Layers: i.layers, Volumes: i.Volumes, Files: files, UID: i.user.UID, GID: i.user.GID, StopSignal: syscall.Signal(i.StopSignal)}
}

// hasVolumes is false for an image without state, and for any other program.
func (p *Program) hasVolumes() bool { return p.image != nil && len(p.image.Volumes) > 0 }

// SearchForDatabases calls WarnOfDatabases, and returns when to do that again: after as long as the program has run, because most programs
// make their databases early.
func (p *Program) SearchForDatabases() <-chan time.Time {
	if !p.hasVolumes() {
		return nil
	}
	p.WarnOfDatabases()
	return time.After(max(searchDelayMin, time.Since(p.Started)))
}

// WarnOfDatabases names each database once that the program has written outside of its volumes. It returns the new warnings.
func (p *Program) WarnOfDatabases() (warnings []string) {
	if !p.hasVolumes() {
		return nil
	}
	upper := process.UpperDir(p.run)
	for _, name := range p.image.layers.WrittenDatabases(upper) {
		if len(p.image.warned) == warnedMax || slices.Contains(p.image.warned, name) {
			continue
		}
		p.image.warned = append(p.image.warned, name)
		reason := fmt.Sprintf("the database %q is outside of the volumes, so it is lost when the program or the command ends", name)
		remedy := fmt.Sprintf("have the program keep it in a volume, or deploy with a further --volume %q", path.Dir(name))
		p.launcher.Recorder.Warn(reason + "; " + remedy)
		p.launcher.host.config.Warn(api.FileWarning{Kind: api.FileOutsideVolumes, Path: filepath.Join(upper, name), Reason: "key " + api.EncodeKey(p.launcher.Key) + ": " + reason, Remedy: remedy})
		warnings = append(warnings, reason)
	}
	return warnings
}

// Written returns the directory with what the program writes outside of the key's. That of an image leaves out the directory of
// overlayfs itself, whose mode is 0.
func (p *Program) Written() string {
	if p.image != nil {
		return process.UpperDir(p.run)
	}
	return p.run
}
