// Package kept has stead keys kept and stead keys put-back, for the files that nodes have set aside or that were deleted.
package kept

import (
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/lives"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/lifecheck"
)

const keysKeptLong = `List the versions of a key's files that the nodes have set aside, the oldest first:

  replicas  what the replicas had, before they took a change or a deletion that may be damage
  disk      what a node's disk had, before the replicas' version was put in its place
  unusable  only a part of a file, or a file whose path is not known any more; it cannot be put back

It leaves out the files of other keys that have had the name. If a node cannot be asked, it lists the files of the others, and the
exit code is 1.

With --deleted, it lists instead what was deleted in the directory of a key's program. The replicas keep those files for the time of the
sidecars' --keep-deleted. Their version is "deleted", or "replaced" if another file has the path by now.
They also keep the whole version of a file that was replicated during its rewrite. With --files they keep only those, for an hour.

Deleted files count against no limit. They go sooner if a disk runs short, or if the key is deleted, restored or replaced by a copy.

A node has limited room for the version "replicas". When that is full, it replicates doubtful changes without a whole copy, and says so in
its log. So delete the files in set-aside/ that you do not need. An empty one only records that files have vanished.`

// Command returns stead keys kept.
func Command(o *connection.Flags) *cobra.Command {
	var isHex bool
	var deleted deletedFlags
	kept := &cobra.Command{Use: "kept KEY", Short: "List the files of a key that nodes have set aside", Long: keysKeptLong, Args: cobra.ExactArgs(1)}
	kept.RunE = o.WithKeys(func(s *connection.Session, keys keyclient.Client, args []string) error {
		key, err := cli.ParseWholeKey(args[0], isHex)
		if err == nil {
			err = keys.CheckOwnState(key)
		}
		if err != nil {
			return err
		}
		return listKept(s, keys, key, deleted)
	})
	kept.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	deleted.add(kept)
	return kept
}

func listKept(s *connection.Session, keys keyclient.Client, key []byte, deleted deletedFlags) error {
	areDeleted, err := deleted.applies(nil)
	if err != nil {
		return err
	}
	var files []api.KeptFile
	var failures error
	if areDeleted {
		files, err = deleted.list(s.Context(), keys, key)
	} else {
		files, failures = databases.Kept(s.Context(), keys.Nodes, key)
		files, _ = ofPresentLife(s, key, files) // the copies are needed most when the key cannot be asked
	}
	if err != nil {
		return err
	}
	return errors.Join(failures, s.Out.Print(map[string]any{"files": append([]api.KeptFile{}, files...)}, func(t *output.Table) { drawKept(t, files) }))
}

func drawKept(t *output.Table, files []api.KeptFile) {
	t.Header = []string{"FILE", "VERSION", "SIZE", "KEPT", "NODE", "NAME"}
	for _, file := range files {
		t.Add(keptFileName(file), file.Version, output.Bytes(uint64(file.Bytes)), output.Time(file.Time), file.Node, file.Name)
	}
}

func keptFileName(file api.KeptFile) string {
	if file.File == "" && file.IsDatabase {
		return "(the database)"
	} else if file.File == "" {
		return "-"
	}
	return output.PrintableKey(file.File)
}

// ofPresentLife leaves out the kept files of other keys that have had a name, and says so. It returns all if no key has the name now, and
// with an error.
func ofPresentLife(s *connection.Session, key []byte, kept []api.KeptFile) ([]api.KeptFile, error) {
	if !slices.ContainsFunc(kept, func(file api.KeptFile) bool { return !file.IsDatabase }) {
		return kept, nil
	}
	life, err := lives.Of(s, key)
	if err != nil || life == "" {
		return kept, err
	}
	own := slices.DeleteFunc(slices.Clone(kept), func(file api.KeptFile) bool { return !isOfLife(file, life) })
	if others := len(kept) - len(own); others > 0 {
		s.Out.Say("left out: %s of another key that has had this name; delete those in set-aside/ of the nodes", output.Plural(others, "kept file"))
	}
	return own, nil
}

// isOfLife goes by the time of a copy that an earlier version has kept.
func isOfLife(file api.KeptFile, life api.Life) bool {
	if file.Life == "" {
		return !file.Time.Before(life.Began().Truncate(time.Second))
	}
	return !lifecheck.Crosses(file.Life, life)
}
