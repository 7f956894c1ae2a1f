package program

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"os"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/hosting/network"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// imagePath is PATH in an image that sets none, as in Docker.
const imagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// image is what a program knows of its container image.
type image struct {
	api.ImageSettings
	layers      imagefs.Layers
	user        imagefs.User
	env         []string // the image's own, above some defaults
	isFirst     bool     // the program is process 1
	healthCheck []string // nil: it has none that is of use
	hasRunCheck bool
	gateway     netip.Addr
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
	// As process 1, an operator's command would ignore Ctrl-C.
	i.isFirst, i.healthCheck, i.gateway = release.LikeDocker && !l.isCommand, release.HealthCheck(), l.gateway()
	var err error
	i.user, err = i.layers.User(i.User, release.Overrides.User != "")
	if err != nil {
		return nil, err
	}
	// tini would warn where it is not the first process.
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
	files := map[string]string{"/etc/resolv.conf": string(network.ResolverFile()), "/etc/hosts": network.HostsFile(hostName(), i.gateway)}
	maps.Copy(files, i.user.Files)
	return &process.Root{
		Layers: i.layers, Volumes: i.Volumes, Files: files, UID: i.user.UID, GID: i.user.GID, StopSignal: syscall.Signal(i.StopSignal), IsFirst: i.isFirst,
	}
}
