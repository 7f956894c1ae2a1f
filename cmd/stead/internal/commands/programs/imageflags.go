package programs

import (
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/image"
)

// ImageFlagNames are those of ImageFlags.
const ImageFlagNames = "image port volume user workdir entrypoint stop-signal like-docker"

// ImageFlagGroup is the section of the help with ImageFlags.
var ImageFlagGroup = cli.FlagGroup{Title: "Flags for a container image", Names: ImageFlagNames}

// ImageFlags name a container image, and override its settings. stead deploy, stead dev and stead setup init have them.
type ImageFlags struct {
	Name                              string
	port                              int
	volumes                           []string
	innerVolumes                      []string // those that read has left out, because they are inside another
	user, workDir, entrypoint, signal string
	isLikeDocker                      bool
	own                               *pflag.FlagSet
}

// Add adds the flags to a set.
func (f *ImageFlags) Add(flags *pflag.FlagSet) {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.StringVar(&f.Name, "image", "", "container `image`: a reference to a registry, an archive of docker save or OCI, or - for an archive on stdin")
	own.IntVar(&f.port, "port", 0, "`port` on which the image's program serves HTTP; by default the only one that the image exposes")
	own.StringArrayVar(&f.volumes, "volume", nil, "`path` in the image of a directory that is replicated, or '' for none; can be repeated, and replaces the image's list")
	own.StringVar(&f.user, "user", "", "`user` or user:group of the image's program; by default the image's, and 1000 if that is root")
	own.StringVar(&f.workDir, "workdir", "", "`path` in the image at which its program starts")
	own.StringVar(&f.entrypoint, "entrypoint", "", "`program` that replaces the image's entrypoint and its command; with '', the command after -- runs without one")
	own.StringVar(&f.signal, "stop-signal", "", "`signal` that tells the image's program to stop, such as SIGQUIT")
	own.BoolVar(&f.isLikeDocker, "like-docker", false, "make the program process 1, wait for the image's HEALTHCHECK, and send requests from a private address; by default as in the last release, and on in new clusters")
	cli.OmitVariables(own) // Kubernetes sets STEAD_PORT
	flags.AddFlagSet(own)
	f.own = own
}

// Read returns the settings that the flags override.
func (f *ImageFlags) Read() (overrides api.ImageSettings, err error) {
	for name, value := range map[string]string{"image": f.Name, "user": f.user, "workdir": f.workDir, "stop-signal": f.signal} {
		if f.own.Changed(name) && value == "" {
			return overrides, exit.Usage("--%s is empty", name)
		}
	}
	if f.own.Changed("port") && (f.port < 1 || f.port > 65535) {
		return overrides, exit.Usage("--port %d is not from 1 to 65535", f.port)
	}
	overrides.Port, overrides.User = f.port, f.user
	if f.workDir != "" {
		if overrides.WorkDir = path.Clean(f.workDir); !path.IsAbs(f.workDir) {
			return overrides, exit.Usage("--workdir %q is no absolute path", f.workDir)
		}
	}
	if f.own.Changed("entrypoint") {
		overrides.Entrypoint = slices.DeleteFunc([]string{f.entrypoint}, func(word string) bool { return word == "" })
	}
	if f.signal != "" {
		var isKnown bool
		if overrides.StopSignal, isKnown = image.ParseSignal(f.signal); !isKnown {
			return overrides, exit.Usage("--stop-signal %q is no signal of Linux, such as SIGQUIT", f.signal)
		}
	}
	if overrides.Volumes, err = f.readVolumes(); err != nil {
		return overrides, err
	}
	if problem := (api.NewRelease{Program: "any", Share: 100, Overrides: overrides}).Validate(); problem != nil {
		return overrides, exit.AsUsage(problem)
	}
	return overrides, nil
}

// likeDocker returns nil without the flag.
func (f *ImageFlags) likeDocker() *bool {
	if !f.own.Changed("like-docker") {
		return nil
	}
	return &f.isLikeDocker
}

// readVolumes returns nil without the flag.
func (f *ImageFlags) readVolumes() ([]string, error) {
	if !f.own.Changed("volume") {
		return nil, nil
	}
	volumes := []string{}
	for _, volume := range f.volumes {
		switch {
		case volume == "":
		case !path.IsAbs(volume) || strings.Contains(volume, ":"):
			return nil, exit.Usage("--volume %q is not only an absolute path in the image, such as /data; each key gets a directory of its own there", volume)
		case strings.Contains(volume, ",/"):
			return nil, exit.Usage("--volume %q is a list; give the flag once for each directory", volume)
		default:
			volumes = append(volumes, path.Clean(volume))
		}
	}
	f.innerVolumes = image.Inner(volumes)
	return image.Outermost(volumes), nil
}

// Arguments returns the flags that were set, for the command line of stead deploy.
func (f *ImageFlags) Arguments() []string { return cli.ChangedFlags(f.own) }
