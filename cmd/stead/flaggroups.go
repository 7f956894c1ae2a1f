package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagGroup is a section of a command's help.
type flagGroup struct {
	title string
	names string // of its flags, in their order, separated by spaces
}

// groupFlags has the help of a command list its flags in groups. Flags that no group names come last.
func groupFlags(command *cobra.Command, groups ...flagGroup) {
	command.SetUsageFunc(func(command *cobra.Command) error {
		command.Printf("Usage:\n  %s\n\nExamples:\n%s\n", command.UseLine(), command.Example)
		var listed, others []string
		for _, group := range groups {
			listed = append(listed, strings.Fields(group.names)...)
			printFlags(command, group.title, strings.Fields(group.names))
		}
		command.Flags().VisitAll(func(flag *pflag.Flag) {
			if !slices.Contains(listed, flag.Name) {
				others = append(others, flag.Name)
			}
		})
		printFlags(command, "Other flags", others)
		return nil
	})
}

func printFlags(command *cobra.Command, title string, names []string) {
	set := pflag.NewFlagSet(title, pflag.ContinueOnError)
	set.SortFlags = false
	for _, name := range names {
		set.AddFlag(command.Flags().Lookup(name))
	}
	command.Printf("\n%s:\n%s", title, set.FlagUsages())
}
