package program

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/hosting/imagefs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/outside"
)

// checkVolumes returns an error unless all that a program writes to each volume would be replicated.
func (c Config) checkVolumes(layers imagefs.Layers, volumes []string) error {
	for _, volume := range volumes {
		if dirstore.IsOutside(volume[1:]) {
			return fmt.Errorf("cannot use the volume %s: Stead keeps other files under that name", volume)
		}
		if localdirs.Patterns(c.Exclude).Have(volume[1:]) {
			return fmt.Errorf("cannot use the volume %s: a pattern of the node's --exclude covers all of it", volume)
		}
	}
	return layers.CheckVolumes(volumes)
}

// makeVolumes gives the key each volume that it lacks, with the image's files. It refuses a symbolic link in a volume's path, which the
// sandbox would follow out of the key's directory. No process of the key runs.
func (l *launcher) makeVolumes(ctx context.Context, copies outside.Copies, i *image) error {
	var former []string
	if !l.IsScratch {
		former = l.Run.FormerVolumes()
	}
	for _, volume := range i.Volumes {
		info, err := copies.Data.Lstat(volume[1:])
		switch {
		case err == nil && !info.IsDir():
			err = errors.New("the key has a file or a link in its place")
		case errors.Is(err, fs.ErrNotExist), err == nil && isAboveAny(volume, former):
			err = l.fillVolume(ctx, copies, i.layers, volume, former)
		case err == nil:
			err = copies.Displace(i.layers.Place(volume)[1:])
		}
		if err != nil {
			return fmt.Errorf("cannot use the volume %s: %w", volume, err)
		}
	}
	return nil
}

// isAboveAny reports whether a directory of an image has one of some volumes below it.
func isAboveAny(dir string, volumes []string) bool {
	return slices.ContainsFunc(volumes, func(volume string) bool { return strings.HasPrefix(volume, dir+"/") })
}

// fillVolume copies first and then moves, because a later start would not complete half of a copy. If the volume takes the place of former
// ones below it, those keep their files, and get the image's around them. What the program has written there so far moves into the volume.
func (l *launcher) fillVolume(ctx context.Context, copies outside.Copies, layers imagefs.Layers, volume string, former []string) error {
	data, place := copies.Data, layers.Place(volume)[1:]
	if err := displaceTaken(copies, place, volume[1:], former); err != nil {
		return err
	}
	scratch := l.host.NewScratch()
	defer l.host.Discard(scratch, l.Key)
	if err := safedir.Trusted.Mkdir(scratch, 0o700); err != nil {
		return err
	}
	copied, err := safedir.Open(scratch)
	if err != nil {
		return err
	}
	defer copied.Close()
	above := path.Dir(volume[1:])
	if err := errors.Join(copied.MkdirAll(above, 0o755), data.MkdirAll(above, 0o755)); err != nil {
		return err
	}
	if err := layers.CopyDir(ctx, volume, scratch+volume); err != nil {
		return err
	}
	if err := copies.MoveOver(place, copied, volume[1:]); err != nil {
		return err
	}
	return moveMissing(copied, data, volume[1:], former)
}

// displaceTaken displaces the files from outside of the volumes that moveMissing would leave behind. name is where the key is to have a
// place of the image. The key has data there if an earlier release had that volume.
func displaceTaken(copies outside.Copies, place, name string, former []string) error {
	existing, err := copies.Data.Lstat(name)
	if err != nil {
		return filestat.IgnoreMissing(err)
	}
	if !existing.IsDir() || !isAboveAny("/"+name, former) {
		return copies.Displace(place)
	}
	entries, err := copies.List(place)
	for i := 0; err == nil && i < len(entries); i++ {
		err = displaceTaken(copies, path.Join(place, entries[i].Name()), path.Join(name, entries[i].Name()), former)
	}
	return err
}

// moveMissing moves a path unless the key has it. It descends only towards the former volumes.
func moveMissing(from, data *safedir.Dir, name string, former []string) error {
	existing, err := data.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return from.Rename(name, data, name)
	} else if err != nil || !existing.IsDir() || !isAboveAny("/"+name, former) {
		return err
	}
	if offered, err := from.Lstat(name); err != nil || !offered.IsDir() {
		return err
	}
	entries, err := from.List(name)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := moveMissing(from, data, path.Join(name, entry.Name()), former); err != nil {
			return err
		}
	}
	return nil
}

// noteUnseen names the first file of the key that is in no volume, as after an import with another layout.
func (l *launcher) noteUnseen(data *safedir.Dir, volumes []string) {
	_ = data.Walk(".", func(name string, info fs.FileInfo) error {
		switch {
		case slices.Contains(volumes, "/"+name):
			return fs.SkipDir
		case dirstore.IsOutside(name) && len(volumes) > 0:
			return fs.SkipDir
		case isAboveAny("/"+name, volumes):
			return nil
		}
		l.Recorder.Warn(fmt.Sprintf("the program does not see the key's %q, which is in no volume; a volume such as /srv/notes is the key's srv/notes", name))
		return errFound
	})
}

// errFound ends a walk.
var errFound = errors.New("it is found")
