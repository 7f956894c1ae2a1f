package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the column at which the descriptions of flags wrap.
const helpWidth = 120

// FlagGroup is a section of a command's help.
type FlagGroup struct {
	Title string
	Names string // of its flags, in their order, separated by spaces
}

// Groups of all commands that use the control API.
var (
	ConditionFlagGroup  = FlagGroup{Title: "Flags for a conditional write", Names: "check-change idempotency-key"}
	ConnectionFlagGroup = FlagGroup{Title: "Flags for the connection", Names: "control service tls-dir tls-ca tls-cert tls-key token-file actor consistency"}
)

// GroupFlags has the help of a command list its flags in groups, the usual ones first.
func GroupFlags(command *cobra.Command, groups ...FlagGroup) {
	command.SetUsageFunc(func(asked *cobra.Command) error {
		if asked != command { // subcommands inherit the function
			return PrintUsage(asked)
		}
		return PrintUsage(command, groups...)
	})
}

// GroupSubcommands has the help of a command list some of its subcommands under a title. Their names are separated by spaces.
func GroupSubcommands(command *cobra.Command, title, names string) {
	command.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, sub := range command.Commands() {
		if slices.Contains(strings.Fields(names), sub.Name()) {
			sub.GroupID = title
		}
	}
}

// PrintUsage prints the help below a command's description. After the groups come the flags that no group names, and then those of
// all commands that use the control API.
func PrintUsage(command *cobra.Command, groups ...FlagGroup) error {
	command.Print("Usage:\n")
	if command.Runnable() {
		command.Printf("  %s\n", command.UseLine())
	}
	if command.HasAvailableSubCommands() {
		command.Printf("  %s [command]\n", command.CommandPath())
	}
	if len(command.Aliases) > 0 {
		command.Printf("\nAliases:\n  %s\n", command.NameAndAliases())
	}
	if command.HasExample() {
		command.Printf("\nExamples:\n%s\n", command.Example)
	}
	PrintSubcommands(command)
	for _, group := range completeGroups(command, groups) {
		printFlags(command, group)
	}
	if command.HasAvailableSubCommands() {
		command.Printf("\nUse \"%s [command] --help\" for more information about a command.\n", command.CommandPath())
	}
	return nil
}

// PrintSubcommands lists the subcommands of a command: by their groups, and then those that have none.
func PrintSubcommands(command *cobra.Command) {
	for _, group := range append(slices.Clone(command.Groups()), &cobra.Group{Title: "Commands"}) {
		isOutside := func(sub *cobra.Command) bool { return sub.GroupID != group.ID || !sub.IsAvailableCommand() }
		if members := slices.DeleteFunc(slices.Clone(command.Commands()), isOutside); len(members) > 0 {
			PrintCommands(command, group.Title, members)
		}
	}
}

// completeGroups adds groups for all flags of a command that its own groups leave out.
func completeGroups(command *cobra.Command, own []FlagGroup) []FlagGroup {
	command.InheritedFlags() // adds them to command.Flags
	others := FlagGroup{Title: "Flags"}
	if len(own) > 0 {
		others.Title = "Other flags"
	}
	var shared []FlagGroup
	if command.Flags().Lookup("actor") != nil {
		shared = []FlagGroup{ConditionFlagGroup, ConnectionFlagGroup}
	}
	listed := []string{"help"}
	for _, group := range slices.Concat(own, shared) {
		listed = append(listed, strings.Fields(group.Names)...)
	}
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(listed, flag.Name) {
			others.Names += " " + flag.Name
		}
	})
	return slices.Concat(own, []FlagGroup{others}, shared)
}

func printFlags(command *cobra.Command, group FlagGroup) {
	set := pflag.NewFlagSet(group.Title, pflag.ContinueOnError)
	set.SortFlags = false
	for name := range strings.FieldsSeq(group.Names) {
		flag := *command.Flags().Lookup(name)
		if flag.Value.Type() == "bool" {
			flag.Value = struct{ pflag.Value }{flag.Value} // pflag would add [=true|false] to every switch
		}
		set.AddFlag(&flag)
	}
	if set.HasAvailableFlags() {
		command.Printf("\n%s:\n%s", group.Title, set.FlagUsagesWrapped(helpWidth))
	}
}

// PrintCommands prints a section of the help that lists commands.
func PrintCommands(parent *cobra.Command, title string, commands []*cobra.Command) {
	parent.Printf("\n%s:\n", title)
	for _, command := range commands {
		if command.IsAvailableCommand() {
			parent.Printf("  %-10s %s\n", command.Name(), command.Short)
		}
	}
}

// CompleteWords sets the words that shells complete for a flag.
func CompleteWords(command *cobra.Command, flag string, words ...string) {
	err := command.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
	if err != nil {
		panic("cannot add a completion: " + err.Error()) // the flag is not defined
	}
}

// PathOf returns the words of a command after "stead".
func PathOf(command *cobra.Command) string {
	return strings.TrimPrefix(command.CommandPath(), "stead ")
}
