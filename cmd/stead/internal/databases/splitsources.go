package databases

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/stead-io/stead/cmd/stead/internal/split"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// ErrSourceChanged says that a split was sent, but that its source has changed since it was read.
var ErrSourceChanged = errors.New("the split lacks the latest writes")

// source is a file to split, with its copy. SQLite opens only the copy: it would create files beside the original, and apply its log.
type source struct {
	split.Source
	digest dbformat.Digest
	doubt  string
	mode   fs.FileMode
	hasLog bool
}

type sources []source

// copySources copies each file, as of one moment, into a directory.
func copySources(ctx context.Context, dir string, paths []string) (all sources, err error) {
	seen := make(map[inode]string)
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, err
		case !info.Mode().IsRegular():
			return nil, fmt.Errorf("%s is no regular file; --split takes the files of SQLite databases", path)
		case seen[inodeOf(info)] != "":
			return nil, fmt.Errorf("%s and %s are the same file", seen[inodeOf(info)], path)
		}
		seen[inodeOf(info)] = path
		s, err := copySource(ctx, dir, path)
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", path, err)
		}
		s.mode = info.Mode().Perm()
		all = append(all, s)
	}
	return all, nil
}

func copySource(ctx context.Context, dir, path string) (s source, err error) {
	local, err := copyLocal(ctx, dir, path)
	if err != nil {
		return source{}, err
	}
	defer local.file.Close()
	s = source{Name: path, Path: local.file.Name(), digest: local.digest, doubt: local.doubt}
	original, err := os.Open(path)
	if err != nil {
		return source{}, err
	}
	defer original.Close()
	if s.hasLog, err = usesLog(original); err != nil {
		return source{}, err
	}
	return s, setLogMode(local.file, false)
}

func (all sources) doubts() (notes []string) {
	for _, s := range all {
		if s.doubt != "" {
			notes = append(notes, s.Name+" may lack writes: "+s.doubt)
		}
	}
	return notes
}

// checkUnchanged deletes the copies, and compares each file with its digest. A time of modification would also change with a checkpoint.
func (all sources) checkUnchanged(ctx context.Context, dir string) error {
	for _, s := range all {
		_ = os.Remove(s.Path) // it only makes room
		now, err := copyLocal(ctx, dir, s.Name)
		if err != nil {
			return fmt.Errorf("cannot check that %s has not changed: %w", s.Name, err)
		}
		if err := now.close(); err != nil {
			return err
		}
		if now.digest != s.digest {
			return fmt.Errorf("%s has changed since the command read it", s.Name)
		}
	}
	return nil
}
