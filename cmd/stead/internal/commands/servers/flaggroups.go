package servers

import "github.com/stead-io/stead/cmd/stead/internal/cli"

// Groups of flags that several servers have, and with them stead dev and stead setup init.
var (
	securityFlagGroup = cli.FlagGroup{Title: "Flags for security", Names: "tls-ca tls-cert tls-key token-file insecure"}
	placeFlagGroup    = cli.FlagGroup{Title: "Flags for the node's place in the cluster", Names: "advertise zone weight service ttl on-down replace"}
	archiveFlagGroup  = cli.FlagGroup{Title: "Flags for the archive", Names: "archive-key-file archive-credentials-file archive-metadata-credentials archive-hold"}
	directFlagGroup   = cli.FlagGroup{Title: "Flags for direct transfers", Names: "public-listen public-address public-tls-cert public-tls-key"}
	PerKeyFlagGroup   = cli.FlagGroup{Title: "Flags for a program for each key", Names: "per-key env template create-on-request idle awake-max memory-max " +
		"start-timeout wait-for-saves keep-deleted exclude append-only"}
	IsolationFlagGroup = cli.FlagGroup{Title: "Flags for what runs in keys, and what it may reach", Names: "allow-deploy allow-exec confine sandbox shared own-network allow-net allow-port more-ports no-isolation"}
	SqliteFlagGroup    = cli.FlagGroup{Title: "Flags for SQLite databases", Names: "sqlite files local caches"}
)
