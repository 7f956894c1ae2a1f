package api

import (
	"fmt"
	"slices"
	"strings"
)

// ImageAfter returns Release.Image and Release.Overrides of the new release, which keeps what it leaves out of an earlier one. That one
// is zero for a new program. It does not look at the layers, so a client can call it before it has them.
func (n NewRelease) ImageAfter(base Release) (image *Image, overrides ImageSettings, problem *Problem) {
	image = n.Image
	if image == nil && len(n.Pieces) == 0 {
		image = base.Image
	}
	if isOtherKind := base.Number > 0 && (image == nil) != (base.Image == nil); isOtherKind && !n.Force {
		return nil, overrides, NewProblem(CodeInvalid, "only one of release %d and the new one is an image, so the keys' data would be at other paths", base.Number).
			WithNext("add --force if the new release finds it: a volume /srv/notes is srv/notes in a key's directory")
	}
	if image == nil {
		if !n.Overrides.IsZero() || n.Reset {
			problem = NewProblem(CodeInvalid, "--port, --volume, --user, --workdir, --entrypoint, --stop-signal and --reset are for images").WithNext("add --image")
		} else if n.LikeDocker != nil {
			problem = NewProblem(CodeInvalid, "--like-docker is for images").WithNext("add --image")
		}
		return nil, overrides, problem
	}
	if !n.Reset {
		overrides = base.Overrides
	}
	overrides = overrides.With(n.Overrides)
	if len(n.Command) > 0 {
		overrides.Command = n.Command
	}
	return image, overrides, n.checkImage(image, image.Settings.With(overrides), base)
}

// checkImage refuses settings with which an image would not serve, or would not keep its data.
func (n NewRelease) checkImage(image *Image, settings ImageSettings, base Release) *Problem {
	command := slices.Concat(settings.Entrypoint, settings.Command)
	switch {
	case n.Own != nil && len(*n.Own) > 0:
		return NewProblem(CodeInvalid, "--own is for a release with --dir").WithNext("name the key's directories with --volume")
	case len(command) == 0 || command[0] == "":
		return NewProblem(CodeInvalid, "the image has no command").WithNext("give it after --")
	}
	var unclear, flags []string
	if settings.Port == 0 {
		unclear, flags = append(unclear, describeExposed(image.Exposed)), append(flags, "--port with the port on which it serves HTTP")
	}
	if settings.Volumes == nil {
		unclear = append(unclear, "it declares no volume, so all that it writes would vanish")
		flags = append(flags, "--volume with each directory that has its data, or --volume '' if it has none")
	}
	if len(unclear) > 0 {
		return NewProblem(CodeInvalid, "the image needs flags: %s", strings.Join(unclear, "; ")).WithNext("add %s", strings.Join(flags, "; and "))
	}
	if dropped := base.ImageSettings().VolumesOutside(settings); len(dropped) > 0 && !n.Force {
		return NewProblem(CodeInvalid, "release %d has the volume %s, whose data the new release would not see", base.Number, dropped[0]).
			WithNext("name all volumes with --volume, or add --force")
	}
	return settings.validate("")
}

func describeExposed(ports []int) string {
	if len(ports) == 0 {
		return "it exposes no port"
	}
	return fmt.Sprintf("it exposes the ports %s", strings.Trim(fmt.Sprint(ports[:min(len(ports), 10)]), "[]"))
}

// VolumesOutside returns the volumes that are not inside those of other settings.
func (s ImageSettings) VolumesOutside(others ImageSettings) []string {
	return slices.DeleteFunc(slices.Clone(s.Volumes), func(volume string) bool {
		return slices.ContainsFunc(others.Volumes, func(other string) bool { return IsInside(volume, other) })
	})
}
