package servers

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

type sidecarFlags struct {
	membership daemon.NodeFlags
	config     sidecar.Config
	service    *service.Flags
}

var sidecarFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "id data-dir control listen upstream health tls-dir"},
	service.PerKeyFlagGroup,
	service.IsolationFlagGroup,
	service.SQLiteFlagGroup,
	{Title: "Flags for state in memory, and for hooks", Names: "memory-state warm-replicas hooks assume-empty move-pause-max"},
	service.RoomsFlagGroup,
	{Title: "Flags for the server", Names: "health-interval health-failures command-stop-timeout move-grace tunnel-idle-timeout state-listen state-secret allow-keys try-first"},
	daemon.PlaceFlagGroup,
	daemon.SecurityFlagGroup,
	daemon.ArchiveFlagGroup,
	daemon.DirectFlagGroup,
}

// SidecarCommand returns stead sidecar.
func SidecarCommand() *cobra.Command {
	f := sidecarFlags{config: sidecar.NewConfig()}
	f.membership.Config, f.membership.Server.Final = f.config.Node, sidecar.ErrTrial
	command := &cobra.Command{
		Use:   "sidecar [flags] [-- COMMAND...]",
		Short: "Make any HTTP server a node",
		Long: `Make any HTTP server a node. The sidecar starts the server if a command is given, registers it, checks its
health, rejects requests for keys of other nodes, and stops it without losing requests.

With --per-key, the sidecar runs the command once for each key, from the key's first request until the key is idle. Each key has
a directory, which is replicated before each response. With --allow-deploy, the command is optional, because keys can run
programs from "stead deploy". In a container, a sidecar with --per-key needs an init process (docker run --init).

For the details of --per-key, run "stead help" with one of these topics: placeholders, key-starts, key-files, isolation, network
and shared-resources. "stead help topics" also lists pages on SQLite, uploads, state in memory, rooms and alarms.`,
		Example: `  stead sidecar --id app1 --upstream 127.0.0.1:8000 --health /healthz -- python3 app.py
  stead sidecar --id n1 --data-dir n1 --per-key -- pocketbase serve --http 127.0.0.1:{port} --dir {data}`,
		Args: cobra.ArbitraryArgs,
		RunE: func(command *cobra.Command, args []string) (err error) {
			if len(args) > 0 && command.ArgsLenAtDash() != 0 {
				return exit.Usage("the command to run must follow --, not %q", args[0])
			}
			config := f.service.Config()
			if config.Node, err = f.membership.Complete(command); err != nil {
				return err
			}
			if err := f.readPerKey(command, &config); err != nil {
				return err
			}
			config.Command, config.Logger = args, config.Node.Logger
			open := func(config sidecar.Config) (*sidecar.Sidecar, error) { return f.open(command.Context(), config) }
			return daemon.ServeNode(command, &f.membership, config.Node, config, open)
		},
	}
	f.membership.Add(command, &f.config.Listen)
	flags, config := command.Flags(), &f.config
	flags.StringVar(&config.Upstream, "upstream", config.Upstream, "`address` of the server: host:port, or unix: with the path of a socket")
	flags.StringVar(&config.AdminListen, "admin-listen", config.AdminListen, "`address` for health and metrics; by default there is none")
	flags.DurationVar(&config.HealthInterval, "health-interval", config.HealthInterval, "time between health checks")
	flags.IntVar(&config.HealthFailures, "health-failures", config.HealthFailures, "number of failures in a row after which the server is unhealthy")
	flags.StringVar(&config.StateListen, "state-listen", config.StateListen, "loopback `address` for the server's own requests: for alarms and, with --memory-state, its state; the command finds the URL in STEAD_SIDECAR")
	flags.StringVar(&config.StateSecret, "state-secret", "", "`secret` at the end of STEAD_SIDECAR, for a server that the sidecar does not start; give it as STEAD_STATE_SECRET, which other users cannot read")
	flags.DurationVar(&config.MovePauseMax, "move-pause-max", config.MovePauseMax, "time limit for exporting a slot, with --hooks")
	flags.DurationVar(&config.TunnelIdle, "tunnel-idle-timeout", config.TunnelIdle, "time without data in either direction after which a WebSocket is closed")
	flags.DurationVar(&config.StopTimeout, "command-stop-timeout", config.StopTimeout, "time limit for the command to stop before it is killed")
	f.service = service.AddFlags(flags, config)
	f.service.PerKey.AddTryFirst(flags)
	cli.GroupFlags(command, sidecarFlagGroups...)
	return command
}

// open opens the sidecar with the isolation of its cluster.
func (f *sidecarFlags) open(ctx context.Context, config sidecar.Config) (*sidecar.Sidecar, error) {
	config, err := config.Isolate(ctx, f.service.PerKey.Declined())
	if err != nil && ctx.Err() != nil {
		return nil, daemon.ErrStopped
	}
	var opened *sidecar.Sidecar
	if err == nil {
		opened, err = sidecar.Open(config)
	}
	switch {
	case errors.Is(err, sidecar.ErrNoIsolation):
		return nil, exit.WithAdvice(err, "install bubblewrap, and see stead help isolation. On Linux 6.12, you can add --confine, which is weaker; "+
			"if all tenants may read and change each other's data, add --no-isolation")
	case errors.Is(err, sidecar.ErrRoot):
		return nil, exit.WithAdvice(err, "give --data-dir to another user with chown -R, and start the sidecar as that user; "+
			"if all tenants may read the files of root, add --no-isolation")
	default:
		return opened, err
	}
}

// readPerKey completes the configuration with --per-key.
func (f *sidecarFlags) readPerKey(command *cobra.Command, config *sidecar.Config) (err error) {
	if config.PerKey, err = f.service.PerKey.Read(); config.PerKey == nil {
		return err
	}
	if !command.Flags().Changed("health") {
		config.HealthPath = ""
	}
	server := &f.membership.Server
	secrets := []string{"/etc/stead", server.TokenFile, server.TLS.Dir, server.TLS.Files.Key, config.Node.Archive.KeyFile, config.Node.Archive.CredentialsFile}
	config.PerKey.Hidden = slices.DeleteFunc(secrets, func(path string) bool { return path == "" })
	return nil
}
