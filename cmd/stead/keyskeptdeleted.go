package main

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
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

const keepsNoDeleted = "it keeps deleted files only with --per-key, and not in an earlier version"

// deletedFlags have stead keys kept and put-back work on deleted files.
type deletedFlags struct {
	isSet bool
	since time.Duration
}

func (f *deletedFlags) add(command *cobra.Command) {
	command.Flags().BoolVar(&f.isSet, "deleted", false, "the key's deleted files that the replicas still have, with --per-key")
	command.Flags().DurationVar(&f.since, "since", 0, "only the files that were deleted within this time, such as 10m")
}

// applies reports whether a command with some names is about deleted files.
func (f *deletedFlags) applies(names []string) (bool, error) {
	isDeleted := func(name string) bool { // the name of a copy has a dot before its time
		return strings.HasPrefix(name, sidecar.DeletedPrefix) && !strings.Contains(name, ".")
	}
	switch {
	case f.since < 0:
		return false, usage("--since must be positive")
	case f.since > 0 && !f.isSet:
		return false, usage("--since needs --deleted")
	default:
		return f.isSet || slices.ContainsFunc(names, isDeleted), nil
	}
}

// list returns the deleted files, the oldest first.
func (f *deletedFlags) list(ctx context.Context, keys keyclient.Client, key []byte) (files []api.KeptFile, err error) {
	request := slotclient.Request{Method: http.MethodGet, Target: slotclient.KeyTarget(sidecar.KeyDeletedPath, key), Unsupported: keepsNoDeleted}
	err = keys.Nodes.CallSlot(ctx, keys.Nodes.View().Slot(key), request, &files)
	if f.since > 0 {
		first := time.Now().Add(-f.since)
		files = slices.DeleteFunc(files, func(file api.KeptFile) bool { return file.Time.Before(first) })
	}
	return files, err
}

func (f *deletedFlags) putBack(s *clientCommand, keys keyclient.Client, key []byte, wanted []string, yes bool) error {
	deleted, err := f.list(s.command.Context(), keys, key)
	if err != nil {
		return err
	}
	files, err := chooseDeleted(deleted, wanted)
	if err != nil {
		return advisedError{err, "stead keys kept KEY --deleted lists those that can return; the archive or a backup may have others"}
	}
	drawPlan(s, files)
	what := filesOfKey(files, key)
	if err := confirm(s.command, "Put "+what+" back? Files that have these paths now are replaced, and kept.", yes); err != nil {
		return err
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name)
	}
	request := slotclient.Request{Method: http.MethodPost, Target: sidecar.KeyDeletedPath, Body: names}
	if _, err := keys.Change(s.command.Context(), request, key); err != nil {
		return err
	}
	return s.print(map[string]any{"files": files}, func(t *table) { t.add("put back " + what) })
}

// chooseDeleted returns the files that have some names, or are at or below some paths. With none, it takes all. Of several files with one
// path, it takes the one that is named, or else the last one.
func chooseDeleted(deleted []api.KeptFile, wanted []string) ([]api.KeptFile, error) {
	isFound := make(map[string]bool)
	for _, word := range wanted {
		isFound[path.Clean(word)] = false
	}
	finds := func(word string) bool {
		_, isWanted := isFound[word]
		if isWanted {
			isFound[word] = true
		}
		return isWanted
	}
	byPath := make(map[string]api.KeptFile)
	for _, file := range deleted {
		name, err := url.PathUnescape(file.File)
		if err != nil || !filepath.IsLocal(name) {
			return nil, fmt.Errorf("node %s lists a malformed path: %q", file.Node, file.File)
		}
		name = path.Clean(name)
		isCovered := finds(".") || len(wanted) == 0
		for above := name; above != "."; above = path.Dir(above) {
			isCovered = finds(above) || isCovered
		}
		isNamed := finds(file.Name)
		isOtherNamed := isFound[byPath[name].Name]
		switch {
		case isNamed && isOtherNamed:
			return nil, fmt.Errorf("several of the names are those of %s", keptFileName(file))
		case isNamed, isCovered && !isOtherNamed:
			byPath[name] = file
		}
	}
	for _, word := range wanted {
		if !isFound[path.Clean(word)] {
			return nil, fmt.Errorf("the key has no deleted file with the name or path %q", word)
		}
	}
	if len(byPath) == 0 {
		return nil, errors.New("the key has no deleted files")
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b api.KeptFile) int { return cmp.Compare(a.File, b.File) }), nil
}
