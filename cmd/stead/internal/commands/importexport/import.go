package importexport

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/databases"
)

const importLong = `Bring the SQLite databases of a single machine into a running cluster, whose nodes run "stead sidecar --sqlite".

The service of the old machine may keep running. Each database is copied as of one moment, checked with SQLite's
integrity check, and sent to the node of its key, which replicates it. Then what the replicas have is compared with what was
sent. Nothing changes in the old files.

A database that the cluster has already is skipped if it is equal, and otherwise kept, unless you add --replace. So you
can run the command again: after an interruption, or for what has changed since. At the end it lists the databases that
it has not imported, and the exit code is 1 if there are any. It also names the files beside them that the pattern does
not match. With --dry-run it does all of this, but changes nothing.

In the pattern, {key} stands for the sharding key, {slot} for a slot, and * for the name of one of a key's databases.
Each database is first copied to a temporary directory: set TMPDIR if the usual one is too small.

With --directories, each directory becomes a key of a cluster whose nodes run "stead sidecar --per-key", or a key's
files on nodes with --files. Stop the old programs
first: a directory that changes while it is read is not imported. A key counts as equal until its program has changed it.

The pattern may differ from that of the sidecars, but if one has a *, both need it. Each node needs room for as many databases as
--parallel says. Do not import through a hard link: the command would miss the log beside the real path. With -o json, a failure has a reason:

  exists   the cluster has other content; add --replace if your file is the right one
  damaged  the file is damaged, encrypted or no database; try .recover in the sqlite3 shell
  in_use   the old service keeps the file locked or keeps changing it; import it when that has stopped
  key      the key cannot have this database, or two files have the same key; rename the file
  failed   no node serves the key, a disk is full, or a file cannot be read; run the command again`

// ImportCommand returns stead import.
func ImportCommand() *cobra.Command {
	config, splitting := &databases.Config{}, &splitFlags{}
	command := databasesCommand(config, &keySelection{}, splitting, &cobra.Command{
		Use:   "import {--sqlite PATTERN | --directories PATTERN | --split FILE... --by TABLE.COLUMN}",
		Short: "Bring SQLite databases, or the directories of keys, into the cluster",
		Long:  importLong + "\n\n" + splitLong,
		Example: `  stead import --sqlite 'old/{key}.db' --dry-run
  stead import --sqlite 'old/{key}.db'
  stead import --sqlite 'old/{key}/*.db' --replace
  stead import --directories 'old/{key}/'
  stead import --split app.db --by tenants.id --copy plans --dry-run
  stead import --split exported/*/app.db --by items.key`,
	}, "imported", "`pattern` of the files, such as 'old/{key}.db' or 'old/{key}/*.db'", databases.Import, databases.ImportDirectories)
	command.Flags().BoolVar(&config.DryRun, "dry-run", false, "check everything and say what would be imported, but change nothing")
	splitting.addTo(command)
	return command
}
