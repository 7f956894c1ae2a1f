package image

import (
	"fmt"
	"path"
	"slices"

	"github.com/stead-io/stead/api"
)

// takeVolumes sets the volumes that have all that a program writes to the declared ones. It leaves those of the settings unset if a release
// cannot have so many.
func (s *Source) takeVolumes(declared map[string]struct{}, progress func(bytes int64)) (err error) {
	var read int64
	paths := &links{source: s, progress: func(bytes int) {
		read += int64(bytes)
		progress(read)
	}}
	s.Volumes, err = coverVolumes(usableVolumes(declared), paths.follow)
	if len(s.Volumes) <= api.ImageVolumesMax {
		s.Image.Settings.Volumes = s.Volumes
	}
	return err
}

// usableVolumes leaves out those of the kernel, such as /sys/fs/cgroup.
func usableVolumes(declared map[string]struct{}) (volumes []string) {
	for name := range declared {
		if volume := path.Join("/", name); api.CanBeVolume(volume) {
			volumes = append(volumes, volume)
		}
	}
	slices.Sort(volumes)
	return volumes
}

// coverVolumes returns the outermost volumes. If a link leads an inner one out of these, its target is a volume too, as in Docker.
// Without an inner volume, it follows no path, and so reads no layer.
func coverVolumes(declared []string, follow func(name string) (string, error)) ([]string, error) {
	volumes := Outermost(declared)
	inner := Inner(declared)
	if len(inner) == 0 {
		return volumes, nil
	}
	var places []string
	for _, volume := range slices.Concat(volumes, inner) {
		place, err := follow(volume)
		if err != nil {
			return nil, fmt.Errorf("cannot find its volume %q: %w", api.Truncate(volume), err)
		}
		isCovered := slices.ContainsFunc(places, func(other string) bool { return api.IsInside(place, other) })
		if slices.Contains(inner, volume) && !isCovered && api.CanBeVolume(place) {
			volumes = append(volumes, place)
		}
		places = append(places, place)
	}
	return Outermost(volumes), nil
}

// Outermost returns clean directories in their order, each once, without those that are inside another.
func Outermost(dirs []string) []string {
	kept := dirs[:0:0]
	for _, dir := range dirs {
		if !isInner(dir, dirs) && !slices.Contains(kept, dir) {
			kept = append(kept, dir)
		}
	}
	return kept
}

// Inner returns those of some clean directories that are inside another.
func Inner(dirs []string) []string {
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !isInner(dir, dirs) })
}

func isInner(dir string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(other string) bool { return other != dir && api.IsInside(dir, other) })
}
