package databases

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/split"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// partTime is the time of modification of each new file. The digest of a directory covers that time, and must be the same in each run.
var partTime = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// SplitConfig configures ImportSplit.
type SplitConfig struct {
	Config
	split.Rules
	Files         []string
	IsDirectories bool   // each key has a directory, because it has a program of its own
	Name          string // of the file in each directory, or what stands for the * in the nodes' pattern; empty: that of Files, or no *
	SplitProgress func(split.Progress)
}

// SplitResult says what ImportSplit has done.
type SplitResult struct {
	Result
	Split        split.Result `json:"split"`
	SplitSeconds float64      `json:"split_seconds"` // without the upload
}

// ImportSplit splits databases into those of the cluster's keys or groups, and imports these. It sends nothing unless the whole split has
// succeeded. The error wraps ErrSourceChanged if a source has changed while the result was sent.
func ImportSplit(ctx context.Context, config SplitConfig) (result SplitResult, err error) {
	begun := time.Now()
	result.Result = Result{Failed: []Failure{}, DryRun: config.DryRun}
	r := &run{Config: config.Config, result: result.Result}
	if err := config.checkTarget(ctx, r); err != nil {
		return result, err
	}
	dir, removeDir, err := newSplitDir(config.TempDir)
	if err != nil {
		return result, err
	}
	defer removeDir()
	r.TempDir = dir
	sources, err := copySources(ctx, dir, config.Files)
	if err != nil {
		return result, err
	}
	if result.Split, err = split.Run(ctx, config.splitting(dir, sources)); err != nil {
		return result, err
	}
	result.Split.Notes = append(result.Split.Notes, sources.doubts()...)
	if err := sources.checkUnchanged(ctx, dir); err != nil {
		return result, fmt.Errorf("%w; stop the old service, and run the command again", err)
	}
	result.SplitSeconds = time.Since(begun).Seconds()
	if result.Result, err = config.send(ctx, r, result.Split.Databases, sources[0]); err != nil {
		return result, err
	}
	if err := sources.checkUnchanged(ctx, dir); err != nil {
		return result, fmt.Errorf("%w: %w", ErrSourceChanged, err)
	}
	return result, nil
}

// checkTarget chooses the name of the files, and asks a node whether it takes such files. So a refusal comes before the split.
func (c *SplitConfig) checkTarget(ctx context.Context, r *run) error {
	if c.IsDirectories {
		if c.Name == "" {
			c.Name = filepath.Base(c.Files[0])
			if i := slices.IndexFunc(c.Files, func(path string) bool { return filepath.Base(path) != c.Name }); i >= 0 {
				return fmt.Errorf("%s and %s have different names; give the name of the file that the program opens with --name", c.Files[0], c.Files[i])
			}
		}
		_, err := r.listKeys(ctx, 0)
		return err
	}
	key := c.groups().Of([]byte("0"))
	probe := item{slot: c.Nodes.View().Slot(key), key: key, file: c.Name}
	err := r.Nodes.Retry(ctx, probe.slot, func(node ring.Node) error { return r.checkName(ctx, node, probe) })
	if problem, _ := errors.AsType[*api.Problem](err); problem != nil && problem.Field == "file" {
		return fmt.Errorf("%w; --name says what stands for the * in the pattern of the nodes", err)
	}
	return err
}

func (c *SplitConfig) groups() api.Groups { return c.Nodes.View().Settings.Groups }

func (c *SplitConfig) splitting(dir string, sources sources) split.Config {
	groups := c.groups()
	config := split.Config{Rules: c.Rules, Dir: dir, Progress: c.SplitProgress}
	for _, s := range sources {
		config.Sources = append(config.Sources, s.Source)
	}
	for index := range int(groups) {
		config.Always = append(config.Always, groups.Name(index))
	}
	config.DatabaseOf = func(key []byte) (string, error) {
		switch {
		case len(key) > api.KeyLengthMax:
			return "", fmt.Errorf("its key has %d bytes, and a key can have %d", len(key), api.KeyLengthMax)
		case groups != 0:
			return config.Always[groups.Index(key)], nil
		case c.IsDirectories:
			return string(key), nil
		}
		if err := dbpath.CheckKey(key); err != nil {
			return "", fmt.Errorf("%w (%q), which only a service with --groups allows", err, api.Truncate(string(key)))
		}
		return string(key), nil
	}
	return config
}

// send imports the results of a split. In the result, a database has its key in the place of its path, which was temporary.
func (c *SplitConfig) send(ctx context.Context, r *run, parts []split.Database, first source) (Result, error) {
	items, keys, send := make([]item, len(parts)), make(map[string]string, len(parts)), r.importOne
	for n, part := range parts {
		i := item{slot: c.Nodes.View().Slot([]byte(part.Name)), key: []byte(part.Name), file: c.Name, path: part.Path, size: part.Bytes}
		if c.IsDirectories {
			i.file, i.path, send = "", filepath.Dir(part.Path), r.importDirectory
			if err := makeLike(first, part.Path, filepath.Join(i.path, c.Name)); err != nil {
				return r.result, err
			}
		}
		items[n], keys[i.path] = i, part.Name
	}
	result, err := r.copyAll(ctx, items, send)
	for n, path := range result.Replaced {
		result.Replaced[n] = keys[path]
	}
	for _, failures := range [][]Failure{result.Failed, result.Unchecked} {
		for n := range failures {
			failures[n].Path = failures[n].Key
		}
	}
	return result, err
}

// makeLike renames a new database, and gives it the permissions and the journal mode of its source.
func makeLike(s source, from, to string) error {
	const ownerWrites fs.FileMode = 0o600
	if err := os.Rename(from, to); err != nil {
		return err
	}
	file, err := os.OpenFile(to, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(setLogMode(file, s.hasLog), file.Chmod(s.mode|ownerWrites), file.Close(),
		os.Chtimes(to, partTime, partTime), os.Chtimes(filepath.Dir(to), partTime, partTime))
}
