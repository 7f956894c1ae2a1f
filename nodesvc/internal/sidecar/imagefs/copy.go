package imagefs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
)

// CopyDir makes a directory with what the image has below a path, which may be nothing. Links are copied as text, and hard links become
// separate files. The caller removes the directory after an error.
func (l Layers) CopyDir(ctx context.Context, name, to string) error {
	source, err := l.find(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return os.Mkdir(to, 0o755)
	case err != nil:
		return err
	case source.info == nil:
		return errors.New("it leads to the image's root")
	case !source.isDir():
		return errors.New("it is no directory in the image")
	}
	return source.copy(ctx, to)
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
