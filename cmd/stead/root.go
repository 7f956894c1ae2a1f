package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archiveexport"
	"github.com/stead-io/stead/cmd/stead/internal/commands/backups"
	"github.com/stead-io/stead/cmd/stead/internal/commands/cluster"
	"github.com/stead-io/stead/cmd/stead/internal/commands/console"
	"github.com/stead-io/stead/cmd/stead/internal/commands/dev"
	"github.com/stead-io/stead/cmd/stead/internal/commands/doctor"
	"github.com/stead-io/stead/cmd/stead/internal/commands/domains"
	"github.com/stead-io/stead/cmd/stead/internal/commands/explain"
	"github.com/stead-io/stead/cmd/stead/internal/commands/importexport"
	"github.com/stead-io/stead/cmd/stead/internal/commands/jobs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys"
	"github.com/stead-io/stead/cmd/stead/internal/commands/kubernetes"
	"github.com/stead-io/stead/cmd/stead/internal/commands/members"
	"github.com/stead-io/stead/cmd/stead/internal/commands/nodes"
	"github.com/stead-io/stead/cmd/stead/internal/commands/pki"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/proxies"
	"github.com/stead-io/stead/cmd/stead/internal/commands/ring"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/cmd/stead/internal/commands/services"
	"github.com/stead-io/stead/cmd/stead/internal/commands/setup"
	"github.com/stead-io/stead/cmd/stead/internal/commands/simulate"
	"github.com/stead-io/stead/cmd/stead/internal/commands/slots"
	"github.com/stead-io/stead/cmd/stead/internal/commands/snapshot"
	"github.com/stead-io/stead/cmd/stead/internal/commands/tokens"
	"github.com/stead-io/stead/cmd/stead/internal/commands/topics"
	"github.com/stead-io/stead/cmd/stead/internal/commands/version"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/internal/terminal"
)

// rootLong is the first sentence of the README.
const rootLong = `Stead shards any stateful HTTP server over many machines,
and can host your single-tenant program, unchanged, for thousands of tenants.`

// rootHelpEnd names the commands that no group lists.
const rootHelpEnd = `More commands: tokens, jobs, alarms, proxies, explain, pki, snapshot, simulate, version, completion.
Read on with "stead help COMMAND". "stead help topics" lists more, such as variables and exit codes.
`

// commandGroup is a section of the root's help.
type commandGroup struct {
	title    string
	commands []*cobra.Command // the most used first
}

// commandGroups returns the commands by what people want to do. Their help must fit a screen: see TestRootHelp.
func commandGroups() []commandGroup {
	return []commandGroup{
		{"Start here", []*cobra.Command{
			dev.Command(), setup.Command(), console.Command(), doctor.Command(setup.AdviceInSetup), doctor.TopCommand(),
		}},
		{"Work with keys", []*cobra.Command{keys.Command(), programs.DeployCommand(), programs.Command(), domains.Command()}},
		{"Save and move data", []*cobra.Command{
			archive.Command(archiveexport.Command()), backups.BackupCommand(), backups.RestoreCommand(),
			importexport.ImportCommand(), importexport.ExportCommand(),
		}},
		{"Manage the cluster", []*cobra.Command{
			nodes.Command(), services.Command(), cluster.Command(), ring.Command(), slots.Command(), members.Command(),
		}},
		{"Run on your machines", []*cobra.Command{
			servers.ControlCommand(), servers.ProxyCommand(), servers.SidecarCommand(), servers.NodeCommand(),
		}},
	}
}

// moreCommands returns the commands that no group lists.
func moreCommands() []*cobra.Command {
	return []*cobra.Command{
		tokens.Command(), jobs.Command(), alarms.Command(), proxies.Command(), explain.Command(), pki.Command(),
		snapshot.Command(), simulate.Command(), version.Command(), kubernetes.Command(),
	}
}

// run executes a command line and returns the exit code. SIGINT and SIGTERM cancel the command's context; a second signal
// ends the process. All output is escaped, because any text may come from a tenant or a visitor.
func run(args []string, rawStdout, rawStderr io.Writer) int {
	stdout, stderr := terminal.NewWriter(rawStdout), terminal.NewWriter(rawStderr)
	defer stdout.Flush()
	defer stderr.Flush()
	ctx, stop := cli.UntilSignal(context.Background())
	defer stop()

	root, started := rootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err != nil && !*started {
		err = exit.AsUsage(err)
	}
	return exit.Report(stderr, command, err, setup.AdviceInSetup)
}

// rootCommand returns the command with all subcommands. If a command fails before started is true, its command line is
// invalid.
func rootCommand() (root *cobra.Command, started *bool) {
	started = new(bool)
	root = &cobra.Command{
		Use:           "stead",
		Short:         "A sharding layer for stateful HTTP services",
		Long:          rootLong,
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(command *cobra.Command, args []string) error {
			if err := cli.CompleteFlags(command, args); err != nil {
				return err
			}
			*started = true
			return nil
		},
	}
	groups := commandGroups()
	for _, group := range groups {
		root.AddCommand(group.commands...)
	}
	root.AddCommand(moreCommands()...)
	root.AddCommand(topics.Commands()...)
	root.SetUsageFunc(func(command *cobra.Command) error {
		if command != root {
			return cli.PrintUsage(command)
		}
		root.Print("Usage: stead COMMAND [flags]\n")
		for _, group := range groups {
			cli.PrintCommands(root, group.title, group.commands)
		}
		root.Print(rootHelpEnd)
		return nil
	})
	addListCommands(root)
	showConditions(root)
	addSuggestions(root)
	cli.TrimAllLists(root)
	return root, started
}

// serves reports whether a command line runs a server.
func serves(args []string) bool {
	root, _ := rootCommand()
	command, _, err := root.Find(args)
	return err == nil && daemon.IsServer(command)
}
