package releases

import (
	"fmt"
	"path"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
)

// checkEntrypoint refuses a command whose path the image lacks. It leaves a mere name to the start, since a key can have its own PATH.
func checkEntrypoint(release api.Release, layers imagefs.Layers) *api.Problem {
	name, settings := release.Command[0], release.ImageSettings()
	if !strings.Contains(name, "/") || strings.Contains(name, "{") {
		return nil
	}
	if !path.IsAbs(name) {
		name = settings.WorkDir + "/" + name
	}
	if layers.Lacks(name, settings.Volumes) {
		return api.NewProblem(api.CodeInvalid, "cannot use the release: the image has no program %q", api.Truncate(name)).
			WithNext("correct --entrypoint, --workdir, or the command after --")
	}
	return nil
}

// checkInnerVolumes refuses a directory that only seems to be inside a volume, because the program's writes there would vanish.
func checkInnerVolumes(release api.Release, inner []string, layers imagefs.Layers) *api.Problem {
	for _, dir := range inner {
		if place, isOutside := layers.LeadsOutside(dir, release.ImageSettings().Volumes); isOutside {
			return api.NewProblem(api.CodeInvalid, "cannot use the release: a link of the image leads %q out of the volumes", api.Truncate(dir)).
				WithNext("add --volume %q", api.Truncate(place))
		}
	}
	return nil
}

// warningsOfVolumes names the volumes that only a flag of this deploy knows. After a mistake in one, the program's writes would vanish.
func warningsOfVolumes(release, former api.Release, layers imagefs.Layers) (warnings []string) {
	undeclared := api.ImageSettings{Volumes: release.ImageSettings().VolumesOutside(release.Image.Settings)}
	for _, volume := range undeclared.VolumesOutside(former.ImageSettings()) {
		if layers.Lacks(volume, nil) {
			warnings = append(warnings, fmt.Sprintf("the image has no directory %s; if the program writes elsewhere, correct --volume", volume))
		}
	}
	return warnings
}
