package main

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/commands/topics"
	"github.com/stead-io/stead/internal/testkit/reference"
)

// TestReferenceOfCommands: docs/reference/commands.md has the current help of all commands.
func TestReferenceOfCommands(t *testing.T) {
	reference.Check(t, "commands.md", commandsPage())
}

// TestCommandsPageIsTheSameEverywhere: no default in the help comes from the machine or the user.
func TestCommandsPageIsTheSameEverywhere(t *testing.T) {
	here := commandsPage()
	for _, name := range []string{"HOME", "USER", "TMPDIR", "XDG_CACHE_HOME", "STEAD_CONTROL"} {
		t.Setenv(name, "/elsewhere")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1))
	for line := range strings.Lines(commandsPage()) {
		if !strings.Contains(here, line) {
			t.Errorf("another machine has the line %q", line)
		}
	}
}

const commandsIntroduction = `# Commands

This page has what 'stead help COMMAND' prints, for every command and topic. The [flags that many commands share](#shared-flags)
stand only once. A subcommand 'list' has no section, because it does the same as its noun alone.
`

func commandsPage() string {
	root, _ := rootCommand()
	root.InitDefaultCompletionCmd()
	groups := groupsOfPage(root)
	var commands []*cobra.Command
	for _, group := range groups {
		commands = append(commands, withSubcommands(group.commands...)...)
	}
	shared := findSharedFlags(commands)

	var page strings.Builder
	page.WriteString(strings.ReplaceAll(commandsIntroduction, "'", "`"))
	for _, group := range groups {
		writeContents(&page, group)
	}
	page.WriteString("\n## Shared flags\n\nEach command below names those that it takes.\n\n" + textBlock(shared.help()))
	for _, group := range groups {
		fmt.Fprintf(&page, "\n## %s\n", group.title)
		for _, command := range withSubcommands(group.commands...) {
			writeCommand(&page, command, shared)
		}
	}
	return page.String()
}

// groupsOfPage returns the groups of the root's help, the commands that it only names, and the topics.
func groupsOfPage(root *cobra.Command) []commandGroup {
	groups := commandGroups()
	var grouped []*cobra.Command
	for _, group := range groups {
		for i, command := range group.commands {
			group.commands[i] = subcommand(root, command.Name()) // commandGroups makes new commands, without a parent
		}
		grouped = append(grouped, group.commands...)
	}
	more, pages := commandGroup{title: "More commands"}, commandGroup{title: "Help topics"}
	for _, command := range root.Commands() {
		switch {
		case topics.Is(command) && command.Name() != "topics":
			pages.commands = append(pages.commands, command)
		case !command.Hidden && !slices.Contains(grouped, command):
			more.commands = append(more.commands, command)
		}
	}
	return append(groups, more, pages)
}

// withSubcommands returns the commands, each followed by the subcommands that have a section.
func withSubcommands(commands ...*cobra.Command) (all []*cobra.Command) {
	for _, command := range commands {
		_, parentLists := listingCommands[cli.PathOf(command.Parent())]
		repeatsParent := parentLists && command.Name() == "list"
		isShown := !command.Hidden || topics.Is(command)
		if isShown && !repeatsParent {
			all = slices.Concat(all, []*cobra.Command{command}, withSubcommands(command.Commands()...))
		}
	}
	return all
}

func headingOf(command *cobra.Command) string {
	if topics.Is(command) {
		return "stead help " + command.Name()
	}
	return command.CommandPath()
}

func writeContents(page *strings.Builder, group commandGroup) {
	fmt.Fprintf(page, "\n| %s | purpose | subcommands |\n|---|---|---|\n", reference.Link(group.title, group.title))
	for _, command := range group.commands {
		var links []string
		for _, sub := range withSubcommands(command)[1:] {
			links = append(links, reference.Link(strings.TrimPrefix(cli.PathOf(sub), command.Name()+" "), headingOf(sub)))
		}
		fmt.Fprintf(page, "| %s | %s | %s |\n", reference.Link(command.Name(), headingOf(command)), reference.Cell(command.Short), strings.Join(links, ", "))
	}
}

// writeCommand writes the help of a command without its shared flags, and then their names.
func writeCommand(page *strings.Builder, command *cobra.Command, shared sharedFlags) {
	var names []string
	command.InitDefaultHelpFlag()
	visitShownFlags(command, func(flag *pflag.Flag) {
		if shared[flag.Name] != nil && helpOfFlag(shared[flag.Name]) == helpOfFlag(flag) {
			names = append(names, flag.Name)
		}
	})
	setHidden := func(isHidden bool) {
		for _, name := range names {
			command.Flag(name).Hidden = isHidden
		}
	}
	setHidden(true)
	defer setHidden(false) // other commands inherit these flags

	var help strings.Builder
	command.SetOut(&help)
	command.HelpFunc()(command, nil)
	text, _, _ := strings.Cut(help.String(), "\nUse \""+command.CommandPath()+" [command] --help\"")
	fmt.Fprintf(page, "\n### %s\n\n%s", headingOf(command), textBlock(text))
	if len(names) > 0 {
		fmt.Fprintf(page, "\n[Shared flags](#shared-flags): %s.\n", listOfFlags(names))
	}
}

// listOfFlags names a complete group in place of its flags.
func listOfFlags(names []string) string {
	var words, groups []string
	for _, group := range []cli.FlagGroup{cli.ConditionFlagGroup, cli.ConnectionFlagGroup} {
		members := strings.Fields(group.Names)
		rest := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(members, name) })
		if len(rest)+len(members) == len(names) {
			names, groups = rest, append(groups, "the "+strings.ToLower(group.Title))
		}
	}
	for _, name := range names {
		words = append(words, "`--"+name+"`")
	}
	return strings.Join(append(words, groups...), ", ")
}

func textBlock(text string) string { return "```text\n" + strings.Trim(text, "\n") + "\n```\n" }

// sharedMin is the number of commands from which on a flag is shared, if it has the same help in all of them.
const sharedMin = 10

// sharedFlags are the flags that stand only once, by name.
type sharedFlags map[string]*pflag.Flag

// findSharedFlags returns the most used form of a flag that has several.
func findSharedFlags(commands []*cobra.Command) sharedFlags {
	shared, counts := sharedFlags{}, map[string]int{}
	for _, command := range commands {
		visitShownFlags(command, func(flag *pflag.Flag) {
			help := helpOfFlag(flag)
			counts[help]++
			isMostUsed := shared[flag.Name] == nil || counts[help] > counts[helpOfFlag(shared[flag.Name])]
			if counts[help] >= sharedMin && isMostUsed {
				shared[flag.Name] = flag
			}
		})
	}
	return shared
}

// help returns the flags in their usual groups.
func (s sharedFlags) help() string {
	var help strings.Builder
	command := &cobra.Command{}
	command.SetOut(&help)
	for flag := range maps.Values(s) {
		command.Flags().AddFlag(flag)
	}
	_ = cli.PrintUsage(command) // it never fails
	return strings.TrimPrefix(help.String(), "Usage:\n")
}

func visitShownFlags(command *cobra.Command, visit func(*pflag.Flag)) {
	command.InheritedFlags() // adds them to command.Flags
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden && flag.Name != "help" {
			visit(flag)
		}
	})
}

func helpOfFlag(flag *pflag.Flag) string {
	return strings.Join([]string{flag.Name, flag.Shorthand, flag.Value.Type(), flag.Usage, flag.DefValue}, "\n")
}
