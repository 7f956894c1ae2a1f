// Package importexport has stead import and stead export. Package databases does the work.
package importexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// listedMax is how many files of one kind a table names.
const listedMax = 100

// databasesCommand completes a command that copies databases. verb says what it has done with them. Only an import sets the flags of splitting.
func databasesCommand(
	config *databases.Config, keys *keySelection, splitting *splitFlags, command *cobra.Command, verb, patternUsage string,
	moveDatabases, moveDirectories func(context.Context, databases.Config) (databases.Result, error),
) *cobra.Command {
	var text, directories string
	o := connection.AddFlags(command)
	command.RunE = o.Run(func(s *connection.Session, args []string) (err error) {
		if config.Parallel < 1 {
			return exit.Usage("--parallel is at least 1, not %d", config.Parallel)
		}
		if len(splitting.Files) > 0 {
			return splitting.run(s, o, config, args)
		}
		isDirectories, err := parsePatterns(s, config, keys, text, directories)
		if err != nil {
			return err
		}
		move, noun := moveDatabases, "database"
		if isDirectories {
			move, noun = moveDirectories, "key"
		}
		closeNodes, err := connectNodes(s, o, config)
		if err != nil {
			return err
		}
		defer closeNodes()
		line := output.NewProgressLine(command.ErrOrStderr())
		if !s.Out.JSON {
			config.Progress = showDatabases(line, noun)
		}
		result, err := move(command.Context(), *config)
		line.End()
		if err == nil && hasFilesBesideDatabases(s) {
			s.Out.Say("keys of this cluster have databases and files: --sqlite copies only the first, --directories only the second")
		}
		return report{result, verb, noun, result, func(*output.Table) {}}.print(s, err)
	})
	flags := command.Flags()
	flags.StringVar(&text, "sqlite", "", patternUsage)
	flags.StringVar(&directories, "directories", "", "`pattern` of the directories of keys, such as 'tenants/{key}/'")
	flags.BoolVar(&config.Replace, "replace", false, "replace databases that exist with other content, or with --directories keys that exist")
	flags.IntVar(&config.Parallel, "parallel", databases.ParallelDefault, "number of databases that are copied at once")
	return command
}

// connectNodes completes a configuration with a client of the nodes.
func connectNodes(s *connection.Session, o *connection.Flags, config *databases.Config) (closeNodes func(), err error) {
	nodes, closeResolver, err := o.NodesConfig(s)
	if err != nil {
		return nil, err
	}
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		closeResolver()
		return nil, err
	}
	config.Nodes = slotclient.New(nodes, view)
	return func() {
		config.Nodes.Close()
		closeResolver()
	}, nil
}

// hasDirectories reports whether the keys of the cluster are directories or databases. If they are neither, refuse gives the error.
func hasDirectories(s *connection.Session, refuse func(kind string) error) (bool, error) {
	list, err := s.Client.Nodes(s.Context())
	if err != nil {
		return false, err
	}
	for _, node := range list.Nodes {
		switch kind := node.Kind(); {
		case kind.RunsPrograms():
			return true, nil
		case kind.Serves(api.KindSQLite):
			return false, nil
		}
	}
	if i := slices.IndexFunc(list.Nodes, func(node api.Node) bool { return node.Kind() != "" }); i >= 0 {
		return false, refuse(list.Nodes[i].Kind().Describe())
	}
	return false, nil
}

// parsePatterns completes a configuration with the values of --sqlite and --directories, and reports whether directories are copied.
func parsePatterns(s *connection.Session, config *databases.Config, keys *keySelection, text, directories string) (isDirectories bool, err error) {
	if config.Selection, err = keys.parse(text, directories); err != nil {
		return false, err
	}
	switch {
	case (text == "") == (directories == "") && !config.ChoosePattern:
		return false, exit.Usage("either --sqlite or --directories is required")
	case strings.Contains(directories, "*"):
		return false, exit.Usage("the pattern of directories has no *: all files of a key are copied")
	case config.ChoosePattern:
		return hasDirectories(s, errNothingToExport)
	case config.Path == "":
		if config.Pattern, err = dbpath.ParsePattern(text + directories); err != nil {
			return false, exit.AsUsage(err)
		}
	}
	return directories != "", nil
}

// hasFilesBesideDatabases reports whether a node is known to run with --files.
func hasFilesBesideDatabases(s *connection.Session) bool {
	list, _ := s.Client.Nodes(s.Context()) // it only decides about a hint
	return slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Kind().Serves(api.KindSQLiteFiles) })
}

// report is the result of an import or export.
type report struct {
	result     databases.Result
	verb, noun string
	json       any                 // what -o json prints
	drawFirst  func(*output.Table) // adds the first lines of the table
}

// print prints the result, and returns an error if databases are missing.
func (r report) print(s *connection.Session, err error) error {
	result, verb, noun := r.result, r.verb, r.noun
	isInterrupted := s.Context().Err() != nil
	if err != nil && !isInterrupted {
		var skipped output.Table
		addSkipped(&skipped, result.Skipped)
		return errors.Join(fmt.Errorf("nothing was %s: %w", verb, err), skipped.Write(s.Out.Stderr()))
	}
	s.Record.Result = fmt.Sprintf("%s %s, replaced %d", verb, output.Plural(result.Copied, noun), len(result.Replaced))
	was := "was"
	if result.DryRun {
		was = "would be"
		defer s.Out.Say("this was a dry run: nothing was changed")
	}
	for _, d := range result.Unchecked {
		s.Out.Say("%s", strings.Map(output.WithoutControls, fmt.Sprintf("%s %s %s, but %s", d.Path, was, verb, d.Detail)))
	}
	draw := func(t *output.Table) {
		r.drawFirst(t)
		drawDatabases(t, result, verb, noun)
	}
	if err := s.Out.Print(r.json, draw); err != nil {
		return err
	}
	switch missing := len(result.Failed); {
	case isInterrupted:
		return exit.WithAdvice(errors.New("interrupted"), "to continue, run the command again")
	case missing > 0 && result.DryRun:
		return fmt.Errorf("%s would not be %s", output.Plural(missing, noun), verb)
	case missing > 0:
		return fmt.Errorf("%s not %s", output.Plural(missing, noun), verb)
	}
	return nil
}

// drawDatabases lists what was done, and what was not and why.
func drawDatabases(t *output.Table, result databases.Result, verb, noun string) {
	done, notDone, replaced := verb, "not "+verb, "replaced"
	if result.DryRun {
		done, notDone, replaced = "would be "+verb, "would not be "+verb, "would replace"
	}
	t.Add(done, output.Plural(result.Copied, noun), output.Bytes(uint64(result.Bytes)))
	if result.Equal > 0 {
		t.Add("equal", output.Plural(result.Equal, noun), "there already")
	}
	if result.Empty > 0 {
		t.Add("empty", output.Plural(result.Empty, noun), "nothing to copy")
	}
	for _, path := range result.Replaced[:min(len(result.Replaced), listedMax)] {
		t.Add(replaced, path, "the cluster's "+noun+" with other content")
	}
	if more := len(result.Replaced) - listedMax; more > 0 {
		t.Add(replaced, fmt.Sprintf("%d more", more), "-o json lists them")
	}
	addSkipped(t, result.Skipped)
	for _, failure := range result.Failed {
		t.Add(notDone, cmp.Or(failure.Path, fmt.Sprintf("key %q", failure.Key)), failure.Detail)
	}
}

// addSkipped names the files that an import has left out: all databases, and some of the others.
func addSkipped(t *output.Table, skipped []databases.Skipped) {
	for i, file := range skipped {
		switch {
		case file.Database:
			t.Add("skipped", file.Path, "an SQLite database, but the pattern does not match it")
		case i >= listedMax:
			t.Add("skipped", fmt.Sprintf("at least %d more", len(skipped)-i), fmt.Sprintf("-o json lists up to %d", databases.SkippedMax))
			return
		default:
			t.Add("skipped", file.Path, "the pattern does not match it")
		}
	}
}

// showDatabases returns a function that updates the progress.
func showDatabases(line *output.ProgressLine, noun string) func(databases.Progress) {
	var mu sync.Mutex
	begun, last := time.Now(), time.Time{}
	return func(p databases.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); now.Sub(last) >= output.DrawInterval || p.Done == p.Total {
			last = now
			const unit = 1 << 10 // so that the numbers fit on all systems
			text := fmt.Sprintf("%d of %s, %s of %s", p.Done, output.Plural(p.Total, noun), output.Bytes(uint64(p.Bytes)), output.Bytes(uint64(p.TotalBytes)))
			text += output.Remaining(now.Sub(begun), int(p.Bytes/unit), int((p.TotalBytes-p.Bytes)/unit))
			line.Draw(int(min(p.Bytes, p.TotalBytes)/unit), int(p.TotalBytes/unit), text)
		}
	}
}
