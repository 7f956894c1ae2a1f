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

// Groups of the help text.
const (
	groupRun  = "run"
	groupLook = "look"
)

const rootLong = `Stead shards stateful HTTP services. Each request has a key, and goes to the node that holds the
state of that key.

Start with "stead dev". It runs a control plane, proxies and nodes on this machine.

Each flag --foo-bar can also be set as STEAD_FOO_BAR in the environment; the flag takes precedence.
Data goes to stdout, messages to stderr. Exit codes: 0 success, 1 failure, 2 wrong usage
(ring plan: 0 nothing to change, 1 changes, 2 failure). Members, nodes and sidecars have one more, 78: do not restart
this process, because it was removed from the cluster or its directory is damaged.`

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
	root.AddGroup(
		&cobra.Group{ID: groupRun, Title: "Run:"},
		&cobra.Group{ID: groupLook, Title: "Inspect and change:"},
	)
	for _, command := range []*cobra.Command{
		devCommand(), controlCommand(), proxyCommand(), nodeCommand(), sidecarCommand(),
	} {
		command.GroupID = groupRun
		root.AddCommand(command)
	}
	for _, command := range []*cobra.Command{
		nodesCommand(), slotsCommand(), ringCommand(), clusterCommand(), membersCommand(), proxiesCommand(), topCommand(), explainCommand(), alarmsCommand(),
		keysCommand(), jobsCommand(), archiveCommand(),
		doctorCommand(), consoleCommand(), snapshotCommand(), backupCommand(), restoreCommand(), importCommand(), exportCommand(), simulateCommand(),
	} {
		command.GroupID = groupLook
		root.AddCommand(command)
	}
	root.AddCommand(pkiCommand(), versionCommand(), kubernetesCommand())
	addSuggestions(root)
	return root, started
}
