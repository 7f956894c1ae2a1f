package servers

import (
	"errors"
	"log/slog"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/kv"
)

// membershipFlags are the flags of all kinds of nodes.
type membershipFlags struct {
	server serverFlags
	config nodesvc.Config
	id     string
	onDown string

	archive nodeArchiveFlags

	publicCert, publicKey string
}

func (f *membershipFlags) add(command *cobra.Command, listen *string) {
	f.server.add(command)
	f.server.addTokenFlag(command)
	flags, config := command.Flags(), &f.config
	flags.StringVar(&f.id, "id", string(config.ID), "id of the node, which never changes")
	flags.StringVar(listen, "listen", *listen, "`address` for requests")
	flags.StringVar(&config.Advertise, "advertise", config.Advertise, "`address` under which proxies and other nodes reach the node, if it is not --listen")
	flags.StringVar(&config.PublicAddress, "public-address", config.PublicAddress, "`address` under which clients reach the node, if it is not --public-listen")
	flags.StringVar(&config.PublicListen, "public-listen", config.PublicListen, "`address` at which clients transfer large bodies directly, if the cluster's setting direct allows it")
	flags.StringVar(&f.publicCert, "public-tls-cert", "", "PEM `file` with the certificate for --public-listen and its chain")
	flags.StringVar(&f.publicKey, "public-tls-key", "", "PEM `file` with the key of --public-tls-cert; both files are reloaded when they change")
	flags.StringVar(&config.DataDir, "data-dir", config.DataDir, "`directory` for the node's state")
	connection.AddControlFlag(flags, &config.Control)
	flags.StringVar(&config.Zone, "zone", config.Zone, "failure domain; replicas are placed in different ones. Only the first registration sets it")
	flags.IntVar(&config.Weight, "weight", config.Weight, "share of the slots relative to other nodes, 1 to 1000. Only the first registration sets it")
	flags.StringVar(&f.onDown, "on-down", string(config.OnDown), "what to do with the slots while the node is down, if no other node has their state: wait or reset; by default wait, and reset in a cluster of caches")
	flags.DurationVar(&config.TTL, "ttl", config.TTL, "time without beats after which the node is down")
	flags.StringVar(&config.ServiceName, "service", config.ServiceName, "name of the service; a cluster with another one rejects the node")
	flags.BoolVar(&config.Replace, "replace", config.Replace, "take over the id of a node that is down, with another data directory; or register again after being removed")
	flags.DurationVar(&config.CheckEvery, "check-every", config.CheckEvery, "time in which the background check reads all files and compares the replicas of all slots; 0: never")
	f.archive.add(flags)
	cli.CompleteWords(command, "on-down", string(api.OnDownWait), string(api.OnDownReset))
}

// complete returns the configuration in the flags.
func (f *membershipFlags) complete(command *cobra.Command) (config nodesvc.Config, err error) {
	config = f.config
	f.server.dataDir = config.DataDir
	config.ID = api.NodeID(f.id)
	if err := config.ID.Validate(); err != nil {
		return config, exit.Usage("--id: %w", err)
	}
	config.OnDown = api.OnDown(f.onDown)
	if config.Archive, err = f.archive.read(); err != nil {
		return config, err
	}
	if config.Logger, err = f.server.logger(command); err != nil {
		return config, err
	}
	if config.Security, err = f.server.security(config.Logger, transport.Identity{Role: transport.RoleNode, Name: f.id}, config.DataDir); err != nil {
		return config, err
	}
	f.server.renewal = newRenewal(config.Security, config.Control, config.DataDir)
	if config.PublicCertificate, err = f.publicCertificate(config.Logger); err != nil {
		return config, err
	}
	config.Token, err = cli.ReadToken(f.server.tokenFile, config.Logger)
	return config, err
}

// publicCertificate returns nil if there are no files for one.
func (f *membershipFlags) publicCertificate(logger *slog.Logger) (*transport.Certificate, error) {
	if f.publicCert == "" && f.publicKey == "" {
		return nil, nil
	}
	if f.publicCert == "" || f.publicKey == "" || f.config.PublicListen == "" {
		return nil, exit.Usage("--public-tls-cert, --public-tls-key and --public-listen must be used together")
	}
	loaded, err := transport.LoadCertificate(f.publicCert, f.publicKey, logger)
	if err != nil {
		return nil, exit.AsUsage(err)
	}
	return loaded, nil
}

// serveNode is serve for nodes. It opens a node without data again after a backup has rebuilt its cluster.
func serveNode[C config, S service](command *cobra.Command, f *serverFlags, configuration C, open func(C) (S, error)) error {
	for {
		err := serve(command, f, configuration, open)
		switch {
		case !errors.Is(err, nodesvc.ErrRebuilt) || errors.Is(err, nodesvc.ErrForeignDirectory):
			return err
		case command.Context().Err() != nil:
			return nil
		}
		f.log.Info("the cluster was rebuilt from a backup: the node starts again")
	}
}

// addCopyFlags adds the limits on copying slots between nodes.
func addCopyFlags(flags *pflag.FlagSet, config *nodesvc.Config) {
	flags.Uint64Var(&config.CopyOut, "copy-out", config.CopyOut, "`bytes` per second for copying slots to other nodes; 0: no limit")
	flags.Uint64Var(&config.CopyIn, "copy-in", config.CopyIn, "`bytes` per second for copying slots from other nodes; 0: no limit")
	flags.IntVar(&config.CopySlots, "copy-slots", config.CopySlots, "number of slots that are copied to other nodes at once")
}

// addRecordsFlag adds the limit on the replication log.
func addRecordsFlag(flags *pflag.FlagSet, config *nodesvc.Config) {
	flags.Uint64Var(&config.LogBytes, "log-bytes", config.LogBytes,
		"about how many `bytes` of the replication logs to keep for replicas that were down")
}

type nodeFlags struct {
	membership membershipFlags
	config     kv.Config
	store      string
}

var nodeFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "id data-dir control listen store tls-dir"},
	placeFlagGroup,
	securityFlagGroup,
	archiveFlagGroup,
	{Title: "Flags for replication", Names: "copy-slots copy-in copy-out log-bytes check-every"},
	directFlagGroup,
}

// NodeCommand returns stead node.
func NodeCommand() *cobra.Command {
	f := nodeFlags{config: kv.NewConfig()}
	f.membership.config = f.config.Node
	command := &cobra.Command{
		Use:   "node",
		Short: "Run a node of the key-value service",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			config, err := f.complete(command)
			if err != nil {
				return err
			}
			return afterDamage(command.Context(), config.Node, serveNode(command, &f.membership.server, config, kv.Open))
		},
	}
	f.membership.add(command, &f.config.Listen)
	addCopyFlags(command.Flags(), &f.membership.config)
	addRecordsFlag(command.Flags(), &f.membership.config)
	command.Flags().StringVar(&f.store, "store", string(f.config.Store), "where to store values: disk (in --data-dir) or memory")
	cli.CompleteWords(command, "store", string(kv.StoreDisk), string(kv.StoreMemory))
	cli.GroupFlags(command, nodeFlagGroups...)
	return command
}

// complete returns the configuration in the flags. --data-dir with a store in memory is not an error, so that one command line
// works for both stores.
func (f *nodeFlags) complete(command *cobra.Command) (config kv.Config, err error) {
	config = f.config
	if config.Node, err = f.membership.complete(command); err != nil {
		return config, err
	}
	config.Store, config.Logger = kv.StoreKind(f.store), config.Node.Logger
	if config.Store == kv.StoreMemory {
		f.membership.server.dataDir = ""
	}
	if config.Store == kv.StoreMemory && config.Node.DataDir != "" {
		config.Logger.Warn("--data-dir is not used with --store=memory: the values are lost when the process ends",
			"data_dir", config.Node.DataDir)
	}
	return config, nil
}
