// Package service declares the flags that describe the service behind a sidecar: its health, its state, and the programs of its keys.
// stead sidecar runs with them. stead dev and stead setup init take them too, and pass them on to the sidecars that they start.
package service

import (
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// Sections of the help with these flags.
var (
	PerKeyFlagGroup = cli.FlagGroup{Title: "Flags for a program for each key", Names: "per-key env template create-on-request idle awake-max memory-max " +
		"start-timeout wait-for-saves keep-deleted exclude append-only"}
	IsolationFlagGroup = cli.FlagGroup{Title: "Flags for what runs in keys, and what it may reach", Names: "allow-deploy allow-exec confine sandbox shared own-network allow-net allow-port more-ports no-isolation"}
	SQLiteFlagGroup    = cli.FlagGroup{Title: "Flags for SQLite databases", Names: "sqlite files local caches"}
	RoomsFlagGroup     = cli.FlagGroup{Title: "Flags for rooms that cannot move", Names: "move-when-idle move-wait-max"}
)

// Flags are the flags that describe a service.
type Flags struct {
	PerKey PerKeyFlags

	config            *sidecar.Config
	caches, allowKeys bool
	own               *pflag.FlagSet // all but those of PerKey
}

// AddFlags adds the flags to a set. They have their defaults from config, and write to it.
func AddFlags(flags *pflag.FlagSet, config *sidecar.Config) *Flags {
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	own.SortFlags = false
	f := &Flags{config: config, own: own}
	own.StringVar(&config.HealthPath, "health", config.HealthPath, "`path` for health checks; the server is healthy if it responds with a 2xx status. With --health '' it is healthy if it accepts connections. With --per-key, the flag has no default, and the path tells when a program is ready, and whether it hangs")
	own.StringVar(&config.SQLite, "sqlite", config.SQLite, "`pattern` of the server's SQLite databases, such as 'data/{key}.db' or 'data/{key}/*.db': they are replicated; for clusters with --state managed")
	own.StringVar(&config.Files, "files", config.Files, "with --sqlite, `pattern` of the directories in which the server keeps other files of keys, such as 'uploads/{key}/': they are replicated")
	own.StringArrayVar(&config.Local, "local", config.Local, "`pattern` of files beside the databases that may stay behind when keys move, such as 'cache/' or '*.log'; can be repeated")
	own.BoolVar(&f.caches, "caches", false, "with --sqlite and a command, the server is restarted before it gets a key of which it has served an older state. "+
		"--caches=false turns that off, and is required without a command; --caches also covers databases that it has read without a request. For a cluster of HTTP caches, see --cache of stead control or stead dev")
	own.DurationVar(&config.MoveGrace, "move-grace", config.MoveGrace, "how long a planned move waits for writes of a key after its WebSockets have closed; 0 does not wait. With --per-key, each stop also waits this long after an unsafe request that has changed no file")
	own.BoolVar(&config.MemoryState, "memory-state", config.MemoryState, "the server returns the state of keys with its responses: it is replicated; for clusters with --state managed")
	own.BoolVar(&config.WarmReplicas, "warm-replicas", config.WarmReplicas, "with --memory-state, the server also has the state of keys in memory for which its node is a replica: it accepts POST /.stead/apply")
	own.BoolVar(&config.Hooks, "hooks", config.Hooks, "the server can export, import and delete slots; for clusters with --state hooks")
	own.BoolVar(&config.AssumeEmpty, "assume-empty", false, "with --hooks, the server has no state from before Stead, although it exports something for an empty slot; imports replace whatever it has")
	own.DurationVar(&config.MoveWhenIdle, "move-when-idle", 0, "for a server that keeps rooms in memory: a slot moves only when it has had no socket or request for this long, such as 2m; for clusters with --state hooks")
	own.DurationVar(&config.MoveWaitMax, "move-wait-max", 0, "with --move-when-idle, time after which a slot moves although it is in use, which ends its rooms; by default there is no limit")
	own.BoolVar(&f.allowKeys, "allow-keys", false, "let the service create, copy and delete any key, and send requests to any key, at STEAD_SIDECAR; on by default, except with --per-key")
	flags.AddFlagSet(own)
	f.PerKey.add(flags)
	return f
}

// AddClusterFlags adds the flags for a command that starts the sidecars of a cluster. Such a command gives each node the directory {data},
// and --health has no default.
func AddClusterFlags(flags *pflag.FlagSet) *Flags {
	config := sidecar.NewConfig()
	config.HealthPath = ""
	f := AddFlags(flags, &config)
	flags.Lookup("health").Usage = "`path` for health checks of the service; by default it is healthy if it accepts connections"
	flags.Lookup("sqlite").Usage = "`pattern` of the service's SQLite databases below {data}, such as '{key}.db': they are replicated"
	flags.Lookup("files").Usage = "with --sqlite, `pattern` of the directories below {data} with other files of keys, such as 'uploads/{key}/': they are replicated"
	return f
}

// Names returns the names of the flags, except for those that need --per-key.
func (f *Flags) Names() (names []string) {
	f.own.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
	return append(names, "per-key")
}

// Config returns the sidecar's configuration without PerKey, which [PerKeyFlags.Read] returns.
func (f *Flags) Config() sidecar.Config {
	config := *f.config
	if f.own.Changed("allow-keys") {
		config.AllowKeys = &f.allowKeys
	}
	if f.own.Changed("caches") {
		config.Caches = &f.caches
	}
	return config
}

// CheckRooms returns the error with which a sidecar would end because of the flags for rooms. It is for commands that start sidecars later.
func (f *Flags) CheckRooms() error {
	given, config := f.config, sidecar.NewConfig()
	if given.MoveWhenIdle == 0 && given.MoveWaitMax == 0 {
		return nil
	}
	config.MoveWhenIdle, config.MoveWaitMax, config.MoveGrace = given.MoveWhenIdle, given.MoveWaitMax, given.MoveGrace
	config.Hooks, config.SQLite, config.MemoryState = given.Hooks, given.SQLite, given.MemoryState
	if f.PerKey.isOn {
		config.PerKey = new(sidecar.PerKey)
	}
	const anyAddress = "127.0.0.1:1" // nothing connects to it
	config.Node.ID, config.Node.Control, config.Upstream = "n1", []string{anyAddress}, anyAddress
	return config.Validate()
}
