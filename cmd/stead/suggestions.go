package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/backups"
)

// suggestionDistance is how many letters may differ between a word and the one that was probably meant.
const suggestionDistance = 2

// keysAdvice names the commands that people look for below stead keys.
var keysAdvice = map[string]string{"restore": backups.RestoreKeyAdvice, "erase": "stead keys delete KEY --erase", "export": "stead export KEY"}

// addSuggestions makes all commands below root say which command or flag was probably meant by an unknown one.
func addSuggestions(root *cobra.Command) {
	root.SetFlagErrorFunc(func(command *cobra.Command, err error) error {
		var unknown *pflag.NotExistError
		if !errors.As(err, &unknown) {
			return err
		}
		if args := command.Flags().Args(); len(args) > 0 && command.HasSubCommands() {
			return subcommandOnly(command, args) // the flag may be one of the subcommand that was meant
		}
		if command.CommandPath() == "stead restore" && slices.Contains(strings.Fields(archive.MomentFlagGroup.Names), unknown.GetSpecifiedName()) {
			return exit.WithAdvice(err, backups.RestoreKeyAdvice)
		}
		if name := unknown.GetSpecifiedName(); name == "cache" || name == "caches" {
			return exit.WithAdvice(err, cli.CacheFlagsDiffer)
		}
		// Flags are compared in the way that cobra compares commands.
		flags := &cobra.Command{}
		command.Flags().VisitAll(func(flag *pflag.Flag) {
			flags.AddCommand(&cobra.Command{Use: "--" + flag.Name, Run: func(*cobra.Command, []string) {}, Hidden: flag.Hidden})
		})
		return fmt.Errorf("%w%s", err, suggestions(flags, "--"+unknown.GetSpecifiedName()))
	})
	for _, command := range root.Commands() {
		if command.HasSubCommands() {
			command.Args = subcommandOnly
		}
		if command.Name() == "keys" {
			command.SuggestFor = []string{"logs", "exec", "shell"}
		}
		if command.Name() == "nodes" {
			command.SuggestFor = []string{"drain", "undrain", "evict"}
		}
	}
}

// subcommandOnly is for commands that take a subcommand, but no other argument.
func subcommandOnly(command *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], command.CommandPath())
	if advice := keysAdvice[args[0]]; command.Name() == "keys" && advice != "" {
		return exit.WithAdvice(err, advice)
	}
	return fmt.Errorf("%w%s", err, suggestions(command, args[0]))
}

// suggestions returns the commands that are similar to a word, in the words that cobra uses for those of the root.
func suggestions(command *cobra.Command, word string) string {
	command.SuggestionsMinimumDistance = suggestionDistance
	similar := command.SuggestionsFor(word)
	if len(similar) == 0 {
		return ""
	}
	return "\n\nDid you mean this?\n\t" + strings.Join(similar, "\n\t") + "\n"
}
