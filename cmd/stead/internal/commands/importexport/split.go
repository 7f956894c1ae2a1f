package importexport

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/cmd/stead/internal/split"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

const splitLong = `With --split, the command divides one SQLite database among the cluster's keys, or its groups, and imports the parts. Stop the
old service first: the command only reads the file, but fails if the file changes. With --per-key, each directory gets a file
with the source's name. Each table needs one of these:

  --by TABLE.COLUMN                    the column has the key; the integer 42 and the text 42 are the same key
  a foreign key                        each row goes with the row that it refers to; no flag is needed
  --follow TABLE.COLUMN=PARENT.COLUMN  the same, where the schema declares no foreign key; COLUMN can be rowid
  --copy TABLE                         each database gets all rows

Before it sends anything, the command refuses any other table, a row without a key, a foreign key that would cross databases,
and keys that a collation such as NOCASE makes equal. It reads each part back, and compares counts and checksums with the source.
Row ids, types, indexes, views, triggers, generated columns, user_version and the counters of AUTOINCREMENT survive, and so do
tables of FTS5 and R*Tree. No trigger fires. The command names what it cannot carry, such as FTS4 or a service's own collation.
TMPDIR needs room for three times the source, and for the schema and the copied tables of each database.

--split takes several files with one schema, such as the export of a service with another number of groups. It refuses ids
that collide. Only the hidden row ids of a table with another unique key get new values then, and the command says so.`

// splitFlags has the flags of stead import --split.
type splitFlags struct{ databases.SplitConfig }

// splitOnly are the flags that need --split.
var splitOnly = []string{"by", "copy", "follow", "name"}

func (f *splitFlags) addTo(command *cobra.Command) {
	flags := command.Flags()
	flags.StringArrayVar(&f.Files, "split", nil, "SQLite `file` to divide among the keys or groups; more files can follow")
	flags.StringArrayVar(&f.By, "by", nil, "with --split: the `TABLE.COLUMN` that has each row's key; can be repeated")
	flags.StringArrayVar(&f.Copy, "copy", nil, "with --split: a `TABLE` that each database gets whole; can be repeated")
	flags.StringArrayVar(&f.Follow, "follow", nil, "with --split: an undeclared foreign key, as `TABLE.COLUMN=PARENT.COLUMN`; can be repeated")
	flags.StringVar(&f.Name, "name", "", "with --split: the `name` of the file in each directory, or what stands for the * in the nodes' pattern")
	for _, name := range append([]string{"split"}, splitOnly...) {
		cli.OmitVariable(flags, name)
	}
	command.Args = f.checkArguments
}

// checkArguments allows arguments only as further files, which a shell makes of --split out/*.db.
func (f *splitFlags) checkArguments(command *cobra.Command, args []string) error {
	flags := command.Flags()
	if len(f.Files) == 0 {
		if i := slices.IndexFunc(splitOnly, flags.Changed); i >= 0 {
			return exit.Usage("--%s needs --split", splitOnly[i])
		}
		return cobra.NoArgs(command, args)
	}
	switch {
	case flags.Changed("sqlite") || flags.Changed("directories"):
		return exit.Usage("--split takes neither --sqlite nor --directories: it asks the nodes which of the two they have")
	case len(f.By) == 0:
		return exit.Usage("--split needs --by TABLE.COLUMN, which names the column with each row's key")
	case dbpath.CheckKey([]byte(f.Name)) != nil:
		return exit.Usage("--name %q is not the name of a file", f.Name)
	}
	return cli.RefuseURLIn(flags.Lookup("split"), args...)
}

// run splits and imports the files.
func (f *splitFlags) run(s *connection.Session, o *connection.Flags, config *databases.Config, moreFiles []string) (err error) {
	closeNodes, err := connectNodes(s, o, config)
	if err != nil {
		return err
	}
	defer closeNodes()
	if f.IsDirectories, err = hasDirectories(s, errNothingToSplitInto); err != nil {
		return err
	}
	line := s.Out.Progress()
	if !s.Out.JSON {
		config.Progress, f.SplitProgress = showDatabases(line, "database"), showSplit(line)
	}
	f.Config, f.Files = *config, append(f.Files, moreFiles...)
	result, err := databases.ImportSplit(s.Context(), f.SplitConfig)
	line.End()
	if errors.Is(err, databases.ErrSourceChanged) && s.Context().Err() == nil {
		advice := "stop the old service, and run the command again"
		if !result.DryRun {
			advice += " with --replace"
		}
		return exit.WithAdvice(err, advice)
	}
	for _, note := range result.Split.Notes {
		s.Out.Tell("%s", strings.Map(output.WithoutControls, note))
	}
	draw := func(t *output.Table) { drawSplit(t, result.Split) }
	return report{result.Result, "imported", "database", result, draw}.print(s, err)
}

func errNothingToSplitInto(kind string) error {
	return exit.WithAdvice(
		api.NewProblem(api.CodeUnsupported, "nodes of the kind %s cannot take the databases of a split", kind),
		"start the nodes with stead sidecar --per-key or --sqlite",
	)
}

// drawSplit lists what became of each table, and the sizes of the databases.
func drawSplit(t *output.Table, result split.Result) {
	for _, table := range result.Tables {
		t.Add("table "+table.Name, output.Plural(int(table.Rows), "row"), table.Rule)
	}
	if len(result.Databases) == 0 {
		return
	}
	bySize := slices.SortedStableFunc(slices.Values(result.Databases), func(a, b split.Database) int {
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Rows, b.Rows))
	})
	add := func(what string, d split.Database) {
		t.Add(what, output.Plural(int(d.Rows), "row"), fmt.Sprintf("%s in %s", output.Bytes(uint64(d.Bytes)), d.Name))
	}
	add("smallest", bySize[0])
	add("median", bySize[len(bySize)/2])
	add("largest", bySize[len(bySize)-1])
}

// showSplit returns a function that updates the progress of a split.
func showSplit(line *output.ProgressLine) func(split.Progress) {
	var last time.Time
	return func(p split.Progress) {
		isDue := time.Since(last) >= output.DrawInterval || p.Done == p.Total
		if isDue && p.Total > 0 {
			last = time.Now()
			text := fmt.Sprintf("read %d of %s", p.Done, output.Plural(int(p.Total), "row"))
			if p.Step == split.Writing {
				text = fmt.Sprintf("wrote and checked %d of %s", p.Done, output.Plural(int(p.Total), "database"))
			}
			line.Draw(int(p.Done), int(p.Total), text)
		}
	}
}
