package servers

import "github.com/stead-io/stead/cmd/stead/internal/cli"

// Groups of the sidecar's flags that stead dev and stead setup init have too.
var (
	PerKeyFlagGroup = cli.FlagGroup{Title: "Flags for a program for each key", Names: "per-key env template create-on-request idle awake-max memory-max " +
		"start-timeout wait-for-saves keep-deleted exclude append-only"}
	IsolationFlagGroup = cli.FlagGroup{Title: "Flags for what runs in keys, and what it may reach", Names: "allow-deploy allow-exec confine sandbox shared own-network allow-net allow-port more-ports no-isolation"}
	SqliteFlagGroup    = cli.FlagGroup{Title: "Flags for SQLite databases", Names: "sqlite files local caches"}
)
