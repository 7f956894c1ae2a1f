package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/internal/terminal"
)

// rootLong is the first sentence of the README.
const rootLong = `Stead shards any stateful HTTP server over many machines,
and can host your single-tenant program, unchanged, for thousands of tenants.`

// rootHelpEnd names the commands that no group lists.
const rootHelpEnd = `
More commands: tokens, jobs, alarms, proxies, explain, pki, snapshot, simulate, version, completion.
Read on with "stead help COMMAND". For variables and exit codes: "stead help environment".
`

// commandGroup is a section of the root's help.
type commandGroup struct {
	title    string
	commands []*cobra.Command // the most used first
}

// commandGroups returns the commands by what people want to do. Their help must fit a screen: see TestRootHelp.
func commandGroups() []commandGroup {
	return []commandGroup{
		{"Start here", []*cobra.Command{devCommand(), setupCommand(), consoleCommand(), doctorCommand(), topCommand()}},
		{"Work with keys", []*cobra.Command{keysCommand(), deployCommand(), programsCommand(), domainsCommand()}},
		{"Save and move data", []*cobra.Command{archiveCommand(), backupCommand(), restoreCommand(), importCommand(), exportCommand()}},
		{"Manage the cluster", []*cobra.Command{nodesCommand(), clusterCommand(), ringCommand(), slotsCommand(), membersCommand()}},
		{"Run on your machines", []*cobra.Command{controlCommand(), proxyCommand(), sidecarCommand(), nodeCommand()}},
	}
}

// run executes a command line and returns the exit code. SIGINT and SIGTERM cancel the command's context; a second signal
// ends the process. All output is escaped, because any text may come from a tenant or a visitor.
func run(args []string, rawStdout, rawStderr io.Writer) int {
	stdout, stderr := terminal.NewWriter(rawStdout), terminal.NewWriter(rawStderr)
	defer stdout.Flush()
	defer stderr.Flush()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)

	root, started := rootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	if err != nil && !*started {
		err = usageError{err}
	}
	return report(stderr, command, err)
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
			if err := bindEnvironment(command.Flags(), os.Getenv); err != nil {
				return err
			}
			if err := refuseURLs(command, args); err != nil {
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
	root.AddCommand(tokensCommand(), jobsCommand(), alarmsCommand(), proxiesCommand(), explainCommand(), pkiCommand())
	root.AddCommand(snapshotCommand(), simulateCommand(), versionCommand(), environmentCommand(), kubernetesCommand())
	root.SetUsageFunc(func(command *cobra.Command) error {
		if command != root {
			return printUsage(command)
		}
		root.Print("Usage: stead COMMAND [flags]\n")
		for _, group := range groups {
			printCommands(root, group.title, group.commands)
		}
		root.Print(rootHelpEnd)
		return nil
	})
	addListCommands(root)
	showConditions(root)
	addSuggestions(root)
	return root, started
}
