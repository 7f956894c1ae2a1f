package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
)

const keysKeptLong = `List the versions of a key's files that the nodes have set aside, the oldest first:

  replicas  what the replicas had, before they took a change or a deletion that may be damage
  disk      what a node's disk had, before the replicas' version was put in its place
  unusable  only a part of a file, or a file whose path is not known any more; it cannot be put back

It leaves out the files of other keys that have had the name. If a node cannot be asked, it lists the files of the others, and the
exit code is 1.

With --deleted, it lists instead what was deleted in the directory of a key's program. The replicas keep those files for the time of the
sidecars' --keep-deleted. Their version is "deleted", or "replaced" if another file has the path by now.`

func keysKeptCommand(o *clientFlags) *cobra.Command {
	var isHex bool
	var deleted deletedFlags
	kept := &cobra.Command{Use: "kept KEY", Short: "List the files of a key that nodes have set aside", Long: keysKeptLong, Args: cobra.ExactArgs(1)}
	kept.RunE = o.withKeys(func(s *clientCommand, keys keyclient.Client, args []string) error {
		key, err := parseWholeKey(args[0], isHex)
		if err != nil {
			return err
		}
		return listKept(s, keys, key, deleted)
	})
	kept.Flags().BoolVar(&isHex, "hex", false, "the key is in hex")
	deleted.add(kept)
	return kept
}

func listKept(s *clientCommand, keys keyclient.Client, key []byte, deleted deletedFlags) error {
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
	return errors.Join(failures, s.out.print(map[string]any{"files": append([]api.KeptFile{}, files...)}, func(t *table) { drawKept(t, files) }))
}

func drawKept(t *table, files []api.KeptFile) {
	t.header = []string{"FILE", "VERSION", "SIZE", "KEPT", "NODE", "NAME"}
	for _, file := range files {
		t.add(keptFileName(file), file.Version, formatBytes(uint64(file.Bytes)), formatTime(file.Time), file.Node, file.Name)
	}
}

func keptFileName(file api.KeptFile) string {
	if file.File == "" && file.IsDatabase {
		return "(the database)"
	} else if file.File == "" {
		return "-"
	}
	return printableKey(file.File)
}
