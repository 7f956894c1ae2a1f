package kept

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const keepsNoDeleted = "it keeps deleted files only with --per-key or --files"

var errNoDeleted = errors.New("the key has no deleted files")

// deletedFlags have stead keys kept and put-back work on deleted files.
type deletedFlags struct {
	isSet    bool
	since    *cli.TimeFlag
	until    *cli.TimeFlag
	first    time.Time // of --since
	last     time.Time // of --until; zero: there is no limit
	replaces bool
}

func (f *deletedFlags) add(command *cobra.Command) {
	command.Flags().BoolVar(&f.isSet, "deleted", false, "the key's deleted files that the replicas still have, with --per-key or --files")
	f.since = cli.AddTimeFlag(command.Flags(), "since", "only the files that were deleted since this `time`")
	f.until = cli.AddTimeFlag(command.Flags(), "until", "only the files that were deleted until this `time`")
}

// applies reads --since, and reports whether a command with some names is about deleted files.
func (f *deletedFlags) applies(names []string) (_ bool, err error) {
	isDeleted := func(name string) bool { // the name of a copy has a dot before its time
		return strings.HasPrefix(name, nodecall.DeletedPrefix) && !strings.Contains(name, ".")
	}
	now := time.Now()
	f.first, err = f.since.Read(now)
	if err != nil {
		return false, err
	}
	f.last, err = f.until.Read(now)
	needsDeleted := f.since.IsSet || f.until.IsSet || f.replaces
	switch {
	case err != nil:
		return false, err
	case f.until.IsSet && f.last.Before(f.first):
		return false, exit.Usage("--until must not be before --since")
	case !f.first.Before(now):
		return false, exit.Usage("--since must be before now")
	case needsDeleted && !f.isSet:
		return false, exit.Usage("--since, --until and --replace need --deleted")
	case slices.Contains(names, ""):
		return false, exit.Usage("a name or path is empty")
	default:
		return f.isSet || slices.ContainsFunc(names, isDeleted), nil
	}
}

// list returns the deleted files between --since and --until, the oldest first.
func (f *deletedFlags) list(ctx context.Context, keys keyclient.Client, key []byte) ([]api.KeptFile, error) {
	files, _, err := f.listWithLater(ctx, keys, key)
	return files, err
}

// listWithLater also returns those that were deleted after --until.
func (f *deletedFlags) listWithLater(ctx context.Context, keys keyclient.Client, key []byte) (files, later []api.KeptFile, err error) {
	request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(nodecall.KeyDeletedPath, key), Unsupported: keepsNoDeleted}
	err = keys.Nodes.CallSlot(ctx, keys.Nodes.View().Slot(key), request, &files)
	isTooLate := func(file api.KeptFile) bool { return f.until.IsSet && file.Time.After(f.last) }
	later = slices.DeleteFunc(slices.Clone(files), func(file api.KeptFile) bool { return !isTooLate(file) })
	return slices.DeleteFunc(files, func(file api.KeptFile) bool { return isTooLate(file) || file.Time.Before(f.first) }), later, err
}

func (f *deletedFlags) putBack(s *connection.Session, keys keyclient.Client, key []byte, wanted []string, how putBackFlags) error {
	deleted, later, err := f.listWithLater(s.Context(), keys, key)
	if err != nil {
		return err
	}
	files, err := chooseDeleted(deleted, wanted)
	if err == nil {
		files, err = settleRemade(files, later, wanted)
	}
	if err != nil {
		return exit.WithAdvice(err, "stead keys kept KEY --deleted lists those that can return; the archive or a backup may have others")
	}
	free := slices.DeleteFunc(slices.Clone(files), func(file api.KeptFile) bool { return f.leavesOut(file, wanted) })
	if !how.isPartial {
		if err := cmp.Or(checkOneDeletion(deleted, files, wanted), checkRemade(files), f.checkFree(files, wanted)); err != nil {
			return err
		}
	}
	if len(free) == 0 {
		return exit.WithAdvice(errors.New("other files have these paths by now; nothing was changed"), "add --replace, which sets those aside")
	}
	drawPlan(s.Out, free)
	if len(free) < len(files) {
		s.Out.Say("This leaves out %s that other files have by now. Add --replace to replace those.", output.Plural(len(files)-len(free), "path"))
	}
	files = free
	what := filesOfKey(files, key)
	if err := cli.Confirm(s.Command, "Put "+what+" back?", how.yes); err != nil {
		return err
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name)
	}
	request := slotclient.Request{Method: http.MethodPost, Target: nodecall.KeyDeletedPath, Body: names}
	if _, err := keys.Change(s.Context(), request, key); err != nil {
		return err
	}
	return s.Out.Print(map[string]any{"files": files}, func(t *output.Table) { t.Add("put back " + what) })
}

// leavesOut reports whether a chosen file would have to replace another one, and may not.
func (f *deletedFlags) leavesOut(file api.KeptFile, wanted []string) bool {
	return file.Version == nodecall.KeptReplaced && !f.replaces && !slices.Contains(wanted, file.Name)
}

// checkFree returns an error unless all chosen files can return. A program that starts on a part of them may overwrite that part.
func (f *deletedFlags) checkFree(chosen []api.KeptFile, wanted []string) error {
	taken := slices.DeleteFunc(slices.Clone(chosen), func(file api.KeptFile) bool { return !f.leavesOut(file, wanted) })
	if len(taken) == 0 {
		return nil
	}
	return exit.WithAdvice(
		fmt.Errorf("other files have %d of the %s by now (%s); nothing was changed", len(taken), output.Plural(len(chosen), "path"), someFileNames(taken)),
		"add --replace, which sets those aside, with all that is in such a directory; or, if the newer files and the deleted ones "+
			"do not depend on each other, --partial",
	)
}

// chooseDeleted returns the files that have some names, or are at or below some paths, with the deleted directories above them. With no
// words, it takes all. Of several files with one path, it takes the one that is named, or else the last one.
func chooseDeleted(deleted []api.KeptFile, words []string) ([]api.KeptFile, error) {
	c := deletedChoice{isFound: make(map[string]bool), files: make(map[string]api.KeptFile), directories: make(map[string]api.KeptFile)}
	for _, word := range words {
		c.isFound[path.Clean(word)] = false
	}
	for _, file := range deleted {
		if err := c.consider(file); err != nil {
			return nil, err
		}
	}
	for _, word := range words {
		if !c.isFound[path.Clean(word)] {
			return nil, fmt.Errorf("the key has no deleted file with the name or path %q", word)
		}
	}
	if len(c.files) == 0 {
		return nil, errNoDeleted
	}
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		c.settleParents(name)
	}
	return slices.SortedFunc(maps.Values(c.files), func(a, b api.KeptFile) int { return cmp.Compare(a.File, b.File) }), nil
}

// deletedChoice is a call of chooseDeleted in progress.
type deletedChoice struct {
	isFound     map[string]bool         // by the words of the user
	files       map[string]api.KeptFile // that are chosen, by path
	directories map[string]api.KeptFile // the last deleted one of each path
}

// finds reports whether the user has given a word, and notes that it has matched.
func (c deletedChoice) finds(word string) bool {
	_, isWanted := c.isFound[word]
	if isWanted {
		c.isFound[word] = true
	}
	return isWanted
}

func (c deletedChoice) consider(file api.KeptFile) error {
	name, err := url.PathUnescape(file.File)
	if err != nil || !filepath.IsLocal(name) {
		return fmt.Errorf("node %s lists a malformed path: %q", file.Node, file.File)
	}
	name, isDirectory := strings.CutSuffix(name, "/")
	if isDirectory {
		c.directories[name] = file
	}
	isCovered := c.finds(".") || len(c.isFound) == 0
	isCovered = c.finds(file.File) || isCovered // as a list shows an unprintable path
	for above := name; above != "."; above = path.Dir(above) {
		isCovered = c.finds(above) || isCovered
	}
	isNamed := c.finds(file.Name)
	isOtherNamed := c.isFound[c.files[name].Name]
	switch {
	case isNamed && isOtherNamed:
		return fmt.Errorf("several of the names are those of %s", keptFileName(file))
	case isNamed, isCovered && !isOtherNamed:
		c.files[name] = file
	}
	return nil
}

// settleParents adds the directories above a chosen file. If one of those paths was a file at another time, the later of the two stays.
func (c deletedChoice) settleParents(name string) {
	for above := path.Dir(name); above != "."; above = path.Dir(above) {
		parent, isChosen := c.files[above]
		parentPath, _ := url.PathUnescape(parent.File) // consider has checked it
		if isChosen && !strings.HasSuffix(parentPath, "/") && parent.Time.After(c.files[name].Time) {
			delete(c.files, name)
			return
		}
	}
	for above := path.Dir(name); above != "."; above = path.Dir(above) {
		delete(c.files, above)
		if directory, wasDeleted := c.directories[above]; wasDeleted {
			c.files[above] = directory
		}
	}
}
