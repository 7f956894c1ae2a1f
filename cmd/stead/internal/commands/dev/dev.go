// Package dev has stead dev. Package dev of cmd/stead/internal runs the cluster.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/cmd/stead/internal/dev"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/controlplane"
)

// Values of --ports.
const (
	portsDefault = "default"
	portsFree    = "free"
)

// devStopTimeout bounds the end of `stead dev`.
const devStopTimeout = 30 * time.Second

const devLong = `Run a whole cluster on this machine: control-plane members, proxies and nodes, each a process, all on
loopback addresses. Ctrl-C stops them.

Without a command, the nodes are key-value nodes. With one, each node runs it behind a sidecar. In the command, {port} is
replaced by the port on which it must listen, {data} by a directory for its files, and {id} by the id of the node. The
variables PORT, DATA and STEAD_ID have the same values.

With --per-key, each key gets a process and a directory of its own, and Stead replicates the directory; the command can also
have {socket} and {key}. --image does the same with a container image, in a sandbox. With --sqlite, Stead replicates the
SQLite databases of your service; with --memory-state, the state that it returns with its responses. With --hooks, the state
moves with its slots. With --move-when-idle, a slot moves only when its rooms have ended. Without any of them, the state
stays where it is. --state follows from these flags.

With --sdk, the command is a Go program that calls nodemain.Run. It is the node itself, and needs no sidecar.

To register servers by hand, as they are, use --state none --nodes 0, or --cache if they are caches. The cluster then
prints the request for that.

A process that ends is reported and not restarted, so you can try out failures with kill -9. With
--replicas 2, no write is lost when one node fails.

Each process logs to a file in the data directory. Warnings about files that are not replicated are also printed here.`

type devFlags struct {
	config  dev.Config
	noKey   string
	service *service.Flags
	isSDK   bool
	state   cli.StateFlags
	ports   string
	output  string
	slots   cli.SlotsFlag
	image   programs.ImageFlags
	deploy  []string // the flags of stead deploy; nil without an image
}

var devFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "keys data-dir archive health sdk verbose"},
	programs.ImageFlagGroup,
	service.PerKeyFlagGroup,
	service.IsolationFlagGroup,
	service.SQLiteFlagGroup,
	{Title: "Flags for state in memory, and for hooks", Names: "memory-state warm-replicas hooks assume-empty"},
	service.RoomsFlagGroup,
	{Title: "Flags for the cluster", Names: "nodes proxies members replicas slots groups state cache sessions no-key ports"},
}

// Command returns stead dev.
func Command() *cobra.Command {
	var flags devFlags
	command := &cobra.Command{
		Use:   "dev [flags] [-- COMMAND...]",
		Short: "Run a whole cluster on this machine",
		Long:  devLong,
		Example: `  stead dev
  stead dev --image notes.tar --keys 'host:{key}.localhost'
  stead dev --per-key --keys 'host:{key}.localhost' -- pocketbase serve --http 127.0.0.1:{port} --dir {data}
  stead dev --keys 'path:/notes/{key}' --sqlite '{key}.db' -- python3 app.py {port} {data}
  stead dev --sdk --keys 'path:/rooms/{key}/' -- ./counter
  stead dev --state none --nodes 0 --keys 'path:/rooms/{key}/'
  stead dev --cache`,
		Args: cobra.ArbitraryArgs,
		RunE: func(command *cobra.Command, args []string) error {
			if err := flags.readService(command, args); err != nil {
				return err
			}
			if flags.state.Groups > 0 && !command.Flags().Changed("slots") {
				flags.slots.Bits = flags.state.Groups.SlotBits()
			}
			return runDev(command, flags)
		},
	}
	set := command.Flags()
	set.IntVar(&flags.config.Members, "members", 3, "control-plane members")
	set.IntVar(&flags.config.Proxies, "proxies", 2, "proxies")
	set.IntVar(&flags.config.Nodes, "nodes", 3, "nodes")
	flags.slots.Bits = controlplane.NewConfig().Settings.SlotBits
	set.Var(&flags.slots, "slots", "number of slots of a new cluster, a power of two from 256 to 65536")
	flags.state.AddKind(command)
	flags.addService(command)
	set.BoolVar(&flags.config.Archive, "archive", false, "archive every change in the data directory, so that you can try stead archive restore")
	set.StringVar(&flags.ports, "ports", portsDefault, "default: the usual ports if they are free; free: any free ports")
	set.StringVar(&flags.config.DataDir, "data-dir", "", "`directory` for data and logs, kept for the next start; by default a temporary one, removed at the end")
	set.StringVar(&flags.config.LogLevel, "log-level", "info", "log level of every process: debug, info, warn or error")
	set.BoolVar(&flags.config.Verbose, "verbose", false, "print the logs of all processes on stderr, too")
	set.StringVarP(&flags.output, "output", "o", output.AsTable, "table, or json: one line on stdout when the cluster is ready, and nothing else there")
	cli.OmitVariable(set, "output")
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON)
	cli.CompleteWords(command, "ports", portsDefault, portsFree)
	cli.CompleteWords(command, "log-level", "debug", "info", "warn", "error")
	cli.GroupFlags(command, devFlagGroups...)
	return command
}

func runDev(command *cobra.Command, flags devFlags) error {
	if flags.output != output.AsTable && flags.output != output.AsJSON {
		return exit.Usage("--output is table or json, not %q", flags.output)
	}
	stderr := command.ErrOrStderr()
	config, err := devConfig(flags, stderr)
	if err != nil {
		return err
	}
	defer connection.AnnounceDev()()
	fmt.Fprintln(stderr, "starting the cluster")
	cluster, err := dev.Open(command.Context(), config)
	if err != nil {
		return err
	}
	fmt.Fprintf(stderr, "data and logs are in %s\n\n", cluster.DataDir())
	if err = flags.deployToDev(command, cluster.Summary()); err == nil {
		err = dev.Print(command.OutOrStdout(), cluster.Summary(), cluster.Settings(), flags.output == output.AsJSON, os.Args[0])
	}
	if err == nil {
		<-command.Context().Done()
		fmt.Fprintln(stderr, "\nstopping")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(command.Context()), devStopTimeout)
	defer cancel()
	return errors.Join(err, cluster.Close(ctx))
}

func devConfig(flags devFlags, stderr io.Writer) (dev.Config, error) {
	defaults, err := dev.NewConfig()
	if err != nil {
		return dev.Config{}, err
	}
	config := flags.config
	config.Executable, config.Output = defaults.Executable, stderr
	if flags.ports != portsDefault && flags.ports != portsFree {
		return config, exit.Usage("--ports is default or free, not %q", flags.ports)
	}
	config.Slots, config.Groups = 1<<flags.slots.Bits, flags.state.Groups
	config.FreePorts = flags.ports == portsFree
	if _, err := daemon.NewLogger(io.Discard, config.LogLevel, daemon.LogText); err != nil {
		return config, err
	}
	if err := config.Validate(); err != nil {
		return config, exit.AsUsage(err)
	}
	return config, nil
}
