package program

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
)

// makeOwn gives the key the directories that it has beside the code. It refuses a symbolic link in their place, which the sandbox would
// follow out of the key's directory. No process of the key runs.
func (l *launcher) makeOwn() error {
	if !l.host.config.Sandbox {
		return errors.New("the release has directories that are the key's own, and the node has no --sandbox")
	}
	data, err := safedir.Open(l.Dir)
	if err != nil {
		return err
	}
	defer data.Close()
	for _, own := range l.Run.Release.Own {
		info, err := data.Lstat(own)
		if errors.Is(err, fs.ErrNotExist) {
			err = l.fillOwn(data, own)
		} else if err == nil && !info.IsDir() {
			err = errors.New("it is no directory")
		}
		if err != nil {
			return fmt.Errorf("cannot use %q as the key's own directory: %w", own, err)
		}
	}
	return nil
}

// fillOwn makes such a directory, with writable copies of the files that the release has there.
func (l *launcher) fillOwn(data *safedir.Dir, own string) error {
	if err := data.MkdirAll(own, 0o755); err != nil {
		return err
	}
	err := l.host.ReadArchive(filepath.Join(l.Run.Files, own), func(archive io.Reader) error { return dirtar.Extract(archive, filepath.Join(l.Dir, own)) })
	return errors.Join(err, data.Walk(own, func(name string, info fs.FileInfo) error {
		if info.Mode()&fs.ModeSymlink != 0 {
			return nil
		}
		return data.Chmod(name, info.Mode().Perm()|0o200)
	}))
}
