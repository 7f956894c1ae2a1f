package main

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
	"github.com/stead-io/stead/cmd/stead/internal/databases"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// listedMax is how many files of one kind a table names.
const listedMax = 100

// drawInterval is the time between two updates of a progress bar.
const drawInterval = 100 * time.Millisecond

// databasesCommand completes a command that copies databases. verb says what it has done with them.
func databasesCommand(
	config *databases.Config, keys *keySelection, command *cobra.Command, verb, patternUsage string,
	moveDatabases, moveDirectories func(context.Context, databases.Config) (databases.Result, error),
) *cobra.Command {
	var text, directories string
	command.Args = cobra.NoArgs
	o := newOperator(command)
	command.RunE = o.run(func(s *clientCommand, _ []string) (err error) {
		isDirectories, err := parsePatterns(s, config, keys, text, directories)
		if err != nil {
			return err
		}
		move, noun := moveDatabases, "database"
		if isDirectories {
			move, noun = moveDirectories, "key"
		}
		nodes, closeResolver, err := o.nodesConfig(s)
		if err != nil {
			return err
		}
		defer closeResolver()
		view, err := s.Client.Ring(command.Context())
		if err != nil {
			return err
		}
		config.Nodes = slotclient.New(nodes, view)
		defer config.Nodes.Close()
		line := newProgressLine(command.ErrOrStderr())
		if !s.out.json {
			config.Progress = showDatabases(line, noun)
		}
		result, err := move(command.Context(), *config)
		if line.end(); err == nil && hasFilesBesideDatabases(s) {
			s.out.say("keys of this cluster have databases and files: --sqlite copies only the first, --directories only the second")
		}
		return reportDatabases(s, result, verb, noun, err)
	})
	flags := command.Flags()
	flags.StringVar(&text, "sqlite", "", patternUsage)
	flags.StringVar(&directories, "directories", "", "`pattern` of the directories of keys, such as 'tenants/{key}/'")
	flags.BoolVar(&config.Replace, "replace", false, "replace databases that exist with other content, or with --directories keys that exist")
	flags.IntVar(&config.Parallel, "parallel", databases.ParallelDefault, "number of databases that are copied at once")
	return command
}

// parsePatterns completes a configuration with the values of --sqlite and --directories, and reports whether directories are copied.
func parsePatterns(s *clientCommand, config *databases.Config, keys *keySelection, text, directories string) (isDirectories bool, err error) {
	if config.Selection, err = keys.parse(text, directories); err != nil {
		return false, err
	}
	switch {
	case (text == "") == (directories == "") && !config.ChoosePattern:
		return false, usage("either --sqlite or --directories is required")
	case strings.Contains(directories, "*"):
		return false, usage("the pattern of directories has no *: all files of a key are copied")
	case config.Parallel < 1:
		return false, usage("--parallel is at least 1, not %d", config.Parallel)
	case config.ChoosePattern:
		return exportsDirectories(s)
	case config.Path == "":
		if config.Pattern, err = dbpath.ParsePattern(text + directories); err != nil {
			return false, usageError{err}
		}
	}
	return directories != "", nil
}

// hasFilesBesideDatabases reports whether a node is known to run with --files.
func hasFilesBesideDatabases(s *clientCommand) bool {
	list, _ := s.Client.Nodes(s.Context()) // it only decides about a hint
	return slices.ContainsFunc(list.Nodes, func(node api.Node) bool { return node.Kind().Serves(api.KindSQLiteFiles) })
}

// reportDatabases prints the result of an import or export, and returns an error if databases are missing.
func reportDatabases(s *clientCommand, result databases.Result, verb, noun string, err error) error {
	isInterrupted := s.Context().Err() != nil
	if err != nil && !isInterrupted {
		var skipped table
		addSkipped(&skipped, result.Skipped)
		return errors.Join(fmt.Errorf("nothing was %s: %w", verb, err), skipped.write(s.out.stderr()))
	}
	s.record.result = fmt.Sprintf("%s %s, replaced %d", verb, plural(result.Copied, noun), len(result.Replaced))
	was := "was"
	if result.DryRun {
		was = "would be"
		defer s.out.say("this was a dry run: nothing was changed")
	}
	for _, d := range result.Unchecked {
		s.out.say("%s", strings.Map(withoutControls, fmt.Sprintf("%s %s %s, but %s", d.Path, was, verb, d.Detail)))
	}
	if err := s.out.print(result, func(t *table) { drawDatabases(t, result, verb, noun) }); err != nil {
		return err
	}
	switch missing := len(result.Failed); {
	case isInterrupted:
		return advisedError{errors.New("interrupted"), "to continue, run the command again"}
	case missing > 0 && result.DryRun:
		return fmt.Errorf("%s would not be %s", plural(missing, noun), verb)
	case missing > 0:
		return fmt.Errorf("%s not %s", plural(missing, noun), verb)
	}
	return nil
}

// drawDatabases lists what was done, and what was not and why.
func drawDatabases(t *table, result databases.Result, verb, noun string) {
	done, notDone, replaced := verb, "not "+verb, "replaced"
	if result.DryRun {
		done, notDone, replaced = "would be "+verb, "would not be "+verb, "would replace"
	}
	t.add(done, plural(result.Copied, noun), formatBytes(uint64(result.Bytes)))
	if result.Equal > 0 {
		t.add("equal", plural(result.Equal, noun), "there already")
	}
	if result.Empty > 0 {
		t.add("empty", plural(result.Empty, noun), "nothing to copy")
	}
	for _, path := range result.Replaced[:min(len(result.Replaced), listedMax)] {
		t.add(replaced, path, "the cluster's "+noun+" with other content")
	}
	if more := len(result.Replaced) - listedMax; more > 0 {
		t.add(replaced, fmt.Sprintf("%d more", more), "-o json lists them")
	}
	addSkipped(t, result.Skipped)
	for _, failure := range result.Failed {
		t.add(notDone, cmp.Or(failure.Path, fmt.Sprintf("key %q", failure.Key)), failure.Detail)
	}
}

// addSkipped names the files that an import has left out: all databases, and some of the others.
func addSkipped(t *table, skipped []databases.Skipped) {
	for i, file := range skipped {
		switch {
		case file.Database:
			t.add("skipped", file.Path, "an SQLite database, but the pattern does not match it")
		case i >= listedMax:
			t.add("skipped", fmt.Sprintf("at least %d more", len(skipped)-i), fmt.Sprintf("-o json lists up to %d", databases.SkippedMax))
			return
		default:
			t.add("skipped", file.Path, "the pattern does not match it")
		}
	}
}

// showDatabases returns a function that updates the progress.
func showDatabases(line *progressLine, noun string) func(databases.Progress) {
	var mu sync.Mutex
	begun, last := time.Now(), time.Time{}
	return func(p databases.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); now.Sub(last) >= drawInterval || p.Done == p.Total {
			last = now
			const unit = 1 << 10 // so that the numbers fit on all systems
			text := fmt.Sprintf("%d of %s, %s of %s", p.Done, plural(p.Total, noun), formatBytes(uint64(p.Bytes)), formatBytes(uint64(p.TotalBytes)))
			text += remaining(now.Sub(begun), int(p.Bytes/unit), int((p.TotalBytes-p.Bytes)/unit))
			line.draw(int(min(p.Bytes, p.TotalBytes)/unit), int(p.TotalBytes/unit), text)
		}
	}
}
