package start

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/programs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// serviceFlags are the flags of `stead dev` that describe a service. Without a command they have no meaning.
var serviceFlags = []string{"keys", "no-key", "health", "sqlite", "files", "local", "caches", "move-grace", "memory-state", "warm-replicas", "hooks", "move-when-idle", "move-wait-max", "per-key", "allow-keys"}

func (f *devFlags) addService(command *cobra.Command) {
	set, service := command.Flags(), &f.config.Service
	set.StringSliceVar(&f.config.Keys, "keys", controlplane.KeysDefault, "key `rules`: where a request has its key, tried in order")
	set.StringVar(&f.noKey, "no-key", string(api.NoKeyReject), "what to do with requests without a key: reject, any or sticky")
	set.StringVar(&service.HealthPath, "health", "", "`path` for health checks of the service; by default it is healthy if it accepts connections")
	set.StringVar(&service.SQLite, "sqlite", "", "`pattern` of the service's SQLite databases below {data}, such as '{key}.db': they are replicated")
	set.StringVar(&service.Files, "files", "", "with --sqlite, `pattern` of the directories below {data} with other files of keys, such as 'uploads/{key}/': they are replicated")
	set.StringArrayVar(&service.Local, "local", nil, "`pattern` of files that need not be replicated, as for stead sidecar; may be repeated")
	set.BoolVar(&f.caches, "caches", false, servers.CachesUsage+". For a cluster of HTTP caches, see --cache")
	set.DurationVar(&f.moveGrace, "move-grace", 0, "how long a planned move waits for the last writes of a key; by default as for stead sidecar")
	set.BoolVar(&service.MemoryState, "memory-state", false, "the service returns the state of keys with its responses: it is replicated")
	set.BoolVar(&service.WarmReplicas, "warm-replicas", false, "with --memory-state, the service accepts the state of keys for which its node is a replica: POST /.stead/apply")
	set.BoolVar(&service.Hooks, "hooks", false, "the service can export, import and delete slots")
	set.DurationVar(&service.MoveWhenIdle, "move-when-idle", 0, servers.MoveWhenIdleUsage)
	set.DurationVar(&service.MoveWaitMax, "move-wait-max", 0, servers.MoveWaitMaxUsage)
	set.BoolVar(&f.allowKeys, "allow-keys", false, servers.AllowKeysUsage)
	set.BoolVar(&f.isSDK, "sdk", false, "the command is a Go program that calls nodemain.Run: it runs as each node, without a sidecar")
	f.perKey.Add(set)
	f.image.Add(set)
	cli.CompleteWords(command, "no-key", string(api.NoKeyReject), string(api.NoKeyAny), string(api.NoKeySticky))
}

// readService reads the command of the service, and what state the cluster has.
func (f *devFlags) readService(command *cobra.Command, args []string) error {
	config, set := &f.config, command.Flags()
	if f.isSDK {
		return f.readProgram(command, args)
	}
	if err := f.readImage(command, args); err != nil {
		return err
	}
	hasImage := f.deploy != nil
	settings, err := f.perKey.Read()
	if err != nil {
		return err
	}
	takesReleases := settings != nil && settings.AllowDeploy && cli.SourceOf(set.Lookup("allow-deploy")) == cli.SourceFlag
	hasService := hasImage || takesReleases || len(args) > 0
	if settings != nil && hasService {
		if !hasImage {
			programs.WarnOfOverrides(command, settings.Env, "leave out --env")
		}
		config.Service.PerKey = f.perKey.Arguments()
		config.Service.FoundingFlags = []string{"--keep-deleted=" + servers.KeepDeletedNew}
		f.isolateBest(*settings, args)
	}
	if err := f.readCache(command, hasService); err != nil {
		return err
	}
	if !hasService {
		return f.readWithoutService(command)
	}
	if len(args) > 0 && command.ArgsLenAtDash() != 0 {
		return exit.Usage("the command to run must follow --, not %q", args[0])
	}
	if err := servers.CheckRoomsFlags(set); err != nil {
		return exit.AsUsage(err)
	}
	config.NoKey = api.NoKey(f.noKey)
	if !hasImage {
		config.Service.Command = args
	}
	if set.Changed("move-grace") {
		config.Service.MoveGrace = &f.moveGrace
	}
	if set.Changed("allow-keys") {
		config.Service.AllowKeys = &f.allowKeys
	}
	if set.Changed("caches") {
		config.Service.Caches = &f.caches
	}
	if !set.Changed("keys") {
		config.Keys = nil // those of the cluster
	}
	if problem := config.NoKey.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	if set.Changed("state") {
		needsHooks := f.state.State == string(api.StateHooks) && config.Service.MoveWhenIdle == 0
		config.Service.Hooks = config.Service.Hooks || needsHooks
	} else {
		f.state.State = string(config.Service.State())
	}
	config.State, config.Replicas = f.state.Kind()
	return nil
}

// isolateBest lets a new cluster start on a machine that has no whole isolation.
func (f *devFlags) isolateBest(settings sidecar.PerKey, command []string) {
	best, lack := sidecar.BestIsolation(settings, f.perKey.Declined(), command)
	if lack == nil {
		return
	}
	service, possible := &f.config.Service, "read the files of other keys, and connect to their ports"
	service.FoundingFlags = append(service.FoundingFlags, "--no-isolation")
	for flag, isOn := range map[string]bool{"--sandbox": best.Sandbox, "--confine": best.Confine, "--confine-files": best.ConfineFiles} {
		if isOn {
			service.FoundingFlags, possible = append(service.FoundingFlags, flag), "connect to the programs of other keys"
		}
	}
	service.FoundingNote = fmt.Sprintf("here a program can %s, so a real cluster would not start: %v", possible, lack)
}

// readCache reads --cache. Without a command, such a cluster has no nodes at first, because key-value nodes are no caches.
func (f *devFlags) readCache(command *cobra.Command, hasService bool) error {
	config := &f.config
	switch config.Cache = f.state.Cache; {
	case f.caches && config.Service.SQLite == "":
		return exit.Usage("--caches needs --sqlite, and the command of a service after --: %s", cli.CacheFlagsDiffer)
	case !config.Cache:
		return nil
	case config.Service.State() != api.StateNone:
		return exit.Usage("--cache is for a service whose state Stead does not move: %s", cli.CacheFlagsDiffer)
	case !hasService && command.Flags().Changed("nodes") && config.Nodes > 0:
		return exit.Usage("with --cache, --nodes needs the command of a cache after --")
	case !hasService:
		config.Nodes = 0
	}
	return f.state.ReadCache(command, new([]string)) // the members choose the default of --keys
}

// readWithoutService reads the flags of a cluster that has key-value nodes, or none. Only the latter can have key rules of its own.
func (f *devFlags) readWithoutService(command *cobra.Command) error {
	config, set := &f.config, command.Flags()
	isGiven := func(name string) bool { return cli.SourceOf(set.Lookup(name)) == cli.SourceFlag }
	for _, name := range serviceFlags {
		isKeyRule := name == "keys" || name == "no-key"
		switch {
		case !isGiven(name):
		case !isKeyRule:
			return exit.Usage("--%s needs the command of a service after --", name)
		case config.Nodes > 0:
			return exit.Usage("--%s needs the command of a service after --, or --nodes 0", name)
		}
	}
	return f.readCluster(command)
}

// readCluster reads the key rules and the state of a cluster without sidecars.
func (f *devFlags) readCluster(command *cobra.Command) error {
	config := &f.config
	isGiven := func(name string) bool { return cli.SourceOf(command.Flags().Lookup(name)) == cli.SourceFlag }
	if !isGiven("keys") {
		config.Keys = nil
	}
	if isGiven("no-key") {
		config.NoKey = api.NoKey(f.noKey)
		if problem := config.NoKey.Validate(); problem != nil {
			return exit.AsUsage(problem)
		}
	}
	config.State, config.Replicas = f.state.Kind()
	return nil
}
