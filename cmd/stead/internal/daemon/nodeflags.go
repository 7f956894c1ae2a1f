package daemon

import (
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/nodesvc"
)

// Groups in the help of nodes. Members and proxies have the first one too.
var (
	SecurityFlagGroup = cli.FlagGroup{Title: "Flags for security", Names: "tls-ca tls-cert tls-key token-file insecure"}
	PlaceFlagGroup    = cli.FlagGroup{Title: "Flags for the node's place in the cluster", Names: "advertise zone weight service ttl on-down replace"}
	ArchiveFlagGroup  = cli.FlagGroup{Title: "Flags for the archive", Names: "archive-key-file archive-credentials-file archive-metadata-credentials archive-hold"}
	DirectFlagGroup   = cli.FlagGroup{Title: "Flags for direct transfers", Names: "public-listen public-address public-tls-cert public-tls-key"}
)

// NodeFlags are the flags of all kinds of nodes.
type NodeFlags struct {
	Server Flags
	Config nodesvc.Config // has the defaults before Add

	id     string
	onDown string

	archive nodeArchiveFlags

	publicCert, publicKey string
}

// Add adds the flags to a command. listen has the default of --listen, and gets its value.
func (f *NodeFlags) Add(command *cobra.Command, listen *string) {
	f.Server.Add(command)
	f.Server.AddTokenFlag(command)
	flags, config := command.Flags(), &f.Config
	flags.StringVar(&f.id, "id", string(config.ID), "id of the node, which never changes")
	flags.StringVar(listen, "listen", *listen, "`address` for requests")
	flags.StringVar(&config.Advertise, "advertise", config.Advertise, "`address` under which proxies and other nodes reach the node, if it is not --listen")
	flags.StringVar(&config.PublicAddress, "public-address", config.PublicAddress, "`address` under which clients reach the node, if it is not --public-listen")
	flags.StringVar(&config.PublicListen, "public-listen", config.PublicListen, "`address` at which clients transfer large bodies directly, if the cluster's setting direct allows it")
	flags.StringVar(&f.publicCert, "public-tls-cert", "", "PEM `file` with the certificate for --public-listen and its chain")
	flags.StringVar(&f.publicKey, "public-tls-key", "", "PEM `file` with the key of --public-tls-cert; both files are reloaded when they change")
	flags.StringVar(&config.DataDir, "data-dir", config.DataDir, "`directory` for the node's state")
	cli.AddControlFlag(flags, &config.Control)
	flags.StringVar(&config.Zone, "zone", config.Zone, "failure domain; replicas are placed in different ones. Only the first registration sets it")
	flags.IntVar(&config.Weight, "weight", config.Weight, "share of the slots relative to other nodes, 1 to 1000. Only the first registration sets it")
	flags.StringVar(&f.onDown, "on-down", string(config.OnDown), "what to do with the slots while the node is down, if no other node has their state: wait or reset; by default wait, and reset in a cluster of caches")
	flags.DurationVar(&config.TTL, "ttl", config.TTL, "time without beats after which the node is down")
	flags.StringVar(&config.ServiceName, "service", config.ServiceName, "`name` of the service that the node joins; by default the cluster's first one")
	flags.BoolVar(&config.Replace, "replace", config.Replace, "take over the id of a node that is down, with another data directory; or register again after being removed")
	flags.DurationVar(&config.CheckEvery, "check-every", config.CheckEvery, "time in which the background check reads all files and compares the replicas of all slots; 0: never")
	f.archive.add(flags)
	cli.CompleteWords(command, "on-down", string(api.OnDownWait), string(api.OnDownReset))
}

// Complete returns the configuration in the flags.
func (f *NodeFlags) Complete(command *cobra.Command) (config nodesvc.Config, err error) {
	config = f.Config
	f.Server.DataDir = config.DataDir
	config.ID = api.NodeID(f.id)
	if err := config.ID.Validate(); err != nil {
		return config, exit.Usage("--id: %w", err)
	}
	config.OnDown = api.OnDown(f.onDown)
	if config.Archive, err = f.archive.read(); err != nil {
		return config, err
	}
	if config.Logger, err = f.Server.Logger(command); err != nil {
		return config, err
	}
	identity := transport.Identity{Role: transport.RoleNode, Name: f.id, Service: config.ServiceName}
	if config.Security, err = f.Server.Security(config.Logger, identity, config.DataDir); err != nil {
		return config, err
	}
	f.Server.KeepRenewed(config.Security, config.Control, config.DataDir)
	if config.PublicCertificate, err = f.publicCertificate(config.Logger); err != nil {
		return config, err
	}
	config.Token, err = cli.ReadToken(f.Server.TokenFile, config.Logger)
	return config, err
}

// publicCertificate returns nil if there are no files for one.
func (f *NodeFlags) publicCertificate(logger *slog.Logger) (*transport.Certificate, error) {
	if f.publicCert == "" && f.publicKey == "" {
		return nil, nil
	}
	if f.publicCert == "" || f.publicKey == "" || f.Config.PublicListen == "" {
		return nil, exit.Usage("--public-tls-cert, --public-tls-key and --public-listen must be used together")
	}
	loaded, err := transport.LoadCertificate(f.publicCert, f.publicKey, logger)
	if err != nil {
		return nil, exit.AsUsage(err)
	}
	return loaded, nil
}

// ServeNode is Serve for nodes. node is the part of the configuration that Complete has returned.
func ServeNode[C config, S service](command *cobra.Command, f *NodeFlags, node nodesvc.Config, configuration C, open func(C) (S, error)) error {
	return afterDamage(command.Context(), node, serveAcrossRebuilds(command, &f.Server, configuration, open))
}

// serveAcrossRebuilds opens a node without data again after a backup has rebuilt its cluster.
func serveAcrossRebuilds[C config, S service](command *cobra.Command, f *Flags, configuration C, open func(C) (S, error)) error {
	for {
		err := Serve(command, f, configuration, open)
		switch {
		case !errors.Is(err, nodesvc.ErrRebuilt) || errors.Is(err, nodesvc.ErrForeignDirectory):
			return err
		case command.Context().Err() != nil:
			return nil
		}
		f.log.Info("the cluster was rebuilt from a backup: the node starts again")
	}
}
