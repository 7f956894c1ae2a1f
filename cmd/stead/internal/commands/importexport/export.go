package importexport

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
)

const exportLong = `Copy the SQLite databases of all keys out of the cluster, while it is in use. Each file has its database as of one moment,
and can be opened by SQLite anywhere.

A file that exists is skipped if it is equal, and otherwise kept, unless you add --replace. So you can run the command
again after an interruption. At the end it lists the databases that it has not exported, and the exit code is 1 if there
are any.

In the pattern, {key} stands for the sharding key, {slot} for its slot, and * for the name of one of a key's databases.

With --directories, it copies the whole directory of each key, as of one moment, from nodes with --per-key or --files.

If you name keys, it copies only those; one that has nothing to copy is an error. Without a pattern, the files go to --out,
or to the current directory, as KEY.db, KEY/*.db or KEY/. For one key, --sqlite can be a plain path.

The databases use SQLite's rollback journal, so a service that wants a write-ahead log must set journal_mode=WAL. From nodes with both
--sqlite and --files, run the command a second time with --directories. State in memory and the key-value store have no files: read them
through the service, or use "stead archive export".

Failures have the reasons of "stead help import", or "unknown" for a named key without a database. With --replace, the command follows
symbolic links. If it is killed, delete the files and directories .stead-export-*.`

// ExportCommand returns stead export.
func ExportCommand() *cobra.Command {
	keys := &keySelection{}
	command := databasesCommand(&databases.Config{}, keys, &splitFlags{}, &cobra.Command{
		Use:   "export [KEY...] [--out DIRECTORY | {--sqlite | --directories} PATTERN]",
		Short: "Copy SQLite databases, or the directories of keys, out of the cluster",
		Long:  exportLong,
		Example: `  stead export --out dbs
  stead export --sqlite 'out/{key}.db'
  stead export --directories 'out/{key}/'
  stead export acme
  stead export acme globex --sqlite 'out/{key}.db'`,
	}, "exported", "`pattern` for the files, such as 'out/{key}.db' or 'out/{key}/*.db'", databases.Export, databases.ExportDirectories)
	keys.addTo(command)
	return command
}

// keySelection has the arguments and flags that say which keys an export copies, and to which directory.
type keySelection struct {
	keys  []string
	out   string
	isHex bool
}

func (k *keySelection) addTo(command *cobra.Command) {
	command.Args, command.ValidArgsFunction = cobra.ArbitraryArgs, cobra.NoFileCompletions
	flags := command.Flags()
	command.PreRun = func(_ *cobra.Command, args []string) { k.keys = args }
	flags.StringVar(&k.out, "out", "", "`directory` for the files, instead of a pattern")
	cli.OmitVariable(flags, "out")
	flags.BoolVar(&k.isHex, "hex", false, "the keys are in hex")
}

// parse returns the selection for the patterns of databases and directories, which may be empty. Directories need a pattern: with
// --replace, a path such as "." would lose all that is in it.
func (k *keySelection) parse(pattern, directories string) (selection databases.Selection, err error) {
	for _, text := range k.keys {
		key, err := cli.ParseKey(text, k.isHex)
		if err == nil {
			err = cli.CheckKeys(string(key))
		}
		if err != nil {
			return selection, err
		}
		selection.Keys = append(selection.Keys, key)
	}
	if k.out != "" && pattern+directories != "" {
		return selection, exit.Usage("give either --out or a pattern")
	}
	selection.Dir, selection.ChoosePattern = k.out, (len(k.keys) > 0 || k.out != "") && pattern+directories == ""
	if len(k.keys) == 1 && pattern != "" && !strings.ContainsAny(pattern, "{*") {
		selection.Path, err = filepath.Abs(pattern)
	}
	return selection, err
}

func errNothingToExport(kind string) error {
	return exit.WithAdvice(
		api.NewProblem(api.CodeUnsupported, "nodes of the kind %s have no databases or directories to export", kind),
		"read the key through your service, or keep its state under another key: stead keys copy",
	)
}
