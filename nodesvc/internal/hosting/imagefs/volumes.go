package imagefs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
)

// systemDirs are mounted over whatever an image has there.
var systemDirs = []string{"/dev", "/proc", "/sys"}

// CheckVolumes returns an error unless each volume can be mounted, and covers no other one. Links of the image may join paths that differ.
func (l Layers) CheckVolumes(volumes []string) error {
	names := slices.Clone(systemDirs)
	places := slices.Clone(systemDirs) // where each name leads
	for _, volume := range volumes {
		found, err := l.findVolume(volume)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot use the volume %s: %w", volume, err)
		}
		for i, place := range places {
			if found.name == "/" || api.IsInside(found.name, place) || api.IsInside(place, found.name) {
				return fmt.Errorf("cannot use the volume %s: by a link of the image, it overlaps %s", volume, names[i])
			}
		}
		names, places = append(names, volume), append(places, found.name)
	}
	return nil
}

// CopyDir makes a directory with what the image has below a path, which may be nothing. Links are copied as text, and hard links become
// separate files. The caller removes the directory after an error.
func (l Layers) CopyDir(ctx context.Context, name, to string) error {
	source, err := l.findVolume(name)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Mkdir(to, 0o755)
	} else if err != nil {
		return err
	}
	return source.copy(ctx, to)
}

// findVolume is find for a path that must be a directory, if it exists.
func (l Layers) findVolume(name string) (node, error) {
	found, err := l.find(name)
	switch {
	case err != nil:
		return found, err
	case found.info == nil:
		return node{}, errors.New("it leads to the image's root")
	case !found.isDir():
		return node{}, errors.New("it is no directory in the image")
	}
	return found, nil
}

func (n node) copy(ctx context.Context, to string) (err error) {
	switch mode := n.info.Mode(); {
	case ctx.Err() != nil:
		return ctx.Err()
	case mode&fs.ModeSymlink != 0:
		target, err := os.Readlink(n.paths[0])
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case mode.IsDir():
		err = n.copyDir(ctx, to)
	case mode.IsRegular():
		err = n.copyFile(to)
	default: // a pipe is not replicated
		return nil
	}
	if err != nil {
		return err
	}
	return dirtar.SetAttributes(safedir.Trusted, to, dirtar.KeptMode(n.info.Mode()), n.info.ModTime())
}

func (n node) copyDir(ctx context.Context, to string) error {
	names, err := n.names()
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		child, err := n.child(name)
		if errors.Is(err, fs.ErrNotExist) { // a higher layer has deleted it
			continue
		} else if err != nil {
			return err
		}
		if err := child.copy(ctx, filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

func (n node) copyFile(to string) error {
	source, err := os.Open(n.paths[0])
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
