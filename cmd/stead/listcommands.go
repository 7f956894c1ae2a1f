package main

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// listingCommands list things if no subcommand follows. Each does the same with the subcommand list, which has the description here.
var listingCommands = map[string]string{
	"alarms":         "List the alarms that need attention, or those of a status or key",
	"domains":        "List the hosts",
	"jobs":           "List the jobs",
	"keys":           "List the keys that have state",
	"keys erasures":  "List the erasures",
	"keys suspended": "List suspended keys and suspects",
	"members":        "List the members",
	"nodes":          "List the nodes",
	"programs":       "List the releases of all programs",
	"proxies":        "List the proxies",
	"ring history":   "List the changes of the ring",
	"services":       "List the services",
	"slots":          "Count the slots by state, and list those that are not settled",
	"tokens":         "List the tokens, without their secrets",
}

// addListCommands adds list to the listingCommands below a command. They take no arguments, so list hides no key or node of that name.
func addListCommands(parent *cobra.Command) {
	for _, command := range parent.Commands() {
		addListCommands(command)
		if short, lists := listingCommands[cli.PathOf(command)]; lists {
			command.AddCommand(listCommandOf(command, short))
		}
	}
}

// listCommandOf returns a subcommand that shares the flags and the function of a noun.
func listCommandOf(noun *cobra.Command, short string) *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: short, Long: noun.Long, Example: noun.Example, Args: cobra.NoArgs, Annotations: noun.Annotations, RunE: noun.RunE,
		Hidden: noun.Parent().HasParent(), // the help of a subcommand stays one without subcommands
	}
	list.Flags().AddFlagSet(noun.LocalNonPersistentFlags())
	if groups := noun.Groups(); len(groups) > 0 {
		list.GroupID = groups[0].ID
	}
	return list
}
