package dev

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/dev"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// serviceFlags returns the flags of `stead dev` that describe a service. Without a command they have no meaning.
func (f *devFlags) serviceFlags() []string {
	return append([]string{"keys", "no-key"}, f.service.Names()...)
}

func (f *devFlags) addService(command *cobra.Command) {
	set := command.Flags()
	set.StringSliceVar(&f.config.Keys, "keys", api.KeysDefault, "key `rules`: where a request has its key, tried in order")
	set.StringVar(&f.noKey, "no-key", string(api.NoKeyReject), "what to do with requests without a key: reject, any, new or sticky")
	set.BoolVar(&f.isSDK, "sdk", false, "the command is a Go program that calls nodemain.Run: it runs as each node, without a sidecar")
	f.service = service.AddClusterFlags(set)
	f.image.Add(set)
	cli.CompleteWords(command, "no-key", string(api.NoKeyReject), string(api.NoKeyAny), string(api.NoKeyNew), string(api.NoKeySticky))
}

// readService reads the command of the service, and what state the cluster has.
func (f *devFlags) readService(command *cobra.Command, args []string) error {
	config, set := &f.config, command.Flags()
	config.Service = serviceOf(f.service.Config(), set.Changed("move-grace"))
	if f.isSDK {
		return f.readProgram(command, args)
	}
	if err := f.readImage(command, args); err != nil {
		return err
	}
	hasImage := f.deploy != nil
	settings, err := f.service.PerKey.Read()
	if err != nil {
		return err
	}
	takesReleases := settings != nil && settings.AllowDeploy && cli.SourceOf(set.Lookup("allow-deploy")) == cli.SourceFlag
	hasService := hasImage || takesReleases || len(args) > 0
	if settings != nil && hasService {
		if !hasImage {
			programs.WarnOfOverrides(command, settings.Env, "leave out --env")
		}
		config.Service.PerKey = f.service.PerKey.Arguments()
		config.Service.FoundingFlags = []string{"--keep-deleted=" + service.KeepDeletedNew}
		f.isolateBest(*settings, args)
	}
	if err := cmp.Or(f.readCache(command, hasService), f.readSessions(command, hasService)); err != nil {
		return err
	}
	if !hasService {
		return f.readWithoutService(command)
	}
	if len(args) > 0 && command.ArgsLenAtDash() != 0 {
		return exit.Usage("the command to run must follow --, not %q", args[0])
	}
	if err := f.service.CheckRooms(); err != nil {
		return exit.AsUsage(err)
	}
	if config.Sessions == "" {
		config.NoKey = api.NoKey(f.noKey)
	}
	if !hasImage {
		config.Service.Command = args
	}
	if !set.Changed("keys") {
		config.Keys = nil // those of the cluster
	}
	if problem := api.NoKey(f.noKey).Validate(); problem != nil {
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

// serviceOf returns the service that a sidecar's flags describe, without its command and its flags for --per-key.
func serviceOf(given sidecar.Config, hasMoveGrace bool) dev.Service {
	described := dev.Service{
		HealthPath: given.HealthPath, AllowKeys: given.AllowKeys,
		SQLite: given.SQLite, Files: given.Files, Local: given.Local, Caches: given.Caches,
		MemoryState: given.MemoryState, WarmReplicas: given.WarmReplicas,
		Hooks: given.Hooks, AssumeEmpty: given.AssumeEmpty, MoveWhenIdle: given.MoveWhenIdle, MoveWaitMax: given.MoveWaitMax,
	}
	if hasMoveGrace {
		described.MoveGrace = &given.MoveGrace
	}
	return described
}

// isolateBest lets a cluster start on a machine that lacks the default isolation.
func (f *devFlags) isolateBest(settings sidecar.PerKey, command []string) {
	best, lack := sidecar.BestIsolation(settings, f.service.PerKey.Declined(), command)
	if lack == nil {
		return
	}
	described := &f.config.Service
	for flag, isOn := range map[string]bool{
		"--no-isolation": best.NoIsolation, "--sandbox": best.Sandbox, "--own-network": best.OwnNetwork, "--confine": best.Confine,
		"--confine-files": best.ConfineFiles,
	} {
		if isOn {
			described.WeakerIsolation = append(described.WeakerIsolation, flag)
		}
	}
	slices.Sort(described.WeakerIsolation)
	described.IsolationLack = fmt.Sprintf("here a program can %s, so a real cluster would not start: %v", risksOf(best), lack)
}

// risksOf says what a program can do with less than the default isolation.
func risksOf(s sidecar.PerKey) string {
	var risks []string
	switch {
	case s.OwnNetwork:
	case s.Confine:
		risks = append(risks, "reach the UDP ports of other keys")
	default:
		risks = append(risks, "connect to the programs of other keys")
	}
	switch {
	case s.Sandbox:
	case s.Confine || s.ConfineFiles:
		risks = append(risks, "change the modes of other keys' files")
	default:
		risks = append(risks, "read the files of other keys")
	}
	if s.NoIsolation && os.Geteuid() == 0 {
		risks = append(risks, "read the files of root")
	}
	return strings.Join(risks, ", and ")
}

// readCache reads --cache. Without a command, such a cluster has no nodes at first, because key-value nodes are no caches.
func (f *devFlags) readCache(command *cobra.Command, hasService bool) error {
	config := &f.config
	hasCaches := config.Service.Caches != nil && *config.Service.Caches
	switch config.Cache = f.state.Cache; {
	case hasCaches && config.Service.SQLite == "":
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
	_, err := f.state.Read(command) // the members choose the default of --keys
	return err
}

// readSessions reads --sessions. Without a command, such a cluster has no nodes at first, because key-value nodes have no sessions.
func (f *devFlags) readSessions(command *cobra.Command, hasService bool) error {
	config, isGiven := &f.config, command.Flags().Changed
	add, err := f.state.Read(command)
	switch config.Sessions = add.Sessions; {
	case config.Sessions == "":
		return nil
	case err != nil:
		return err
	case isGiven("keys") || isGiven("no-key"):
		return exit.Usage("--sessions takes the place of --keys and --no-key")
	case config.Service.State() != api.StateNone:
		return exit.Usage("--sessions is for a service whose state Stead does not move")
	case !hasService && isGiven("nodes") && config.Nodes > 0:
		return exit.Usage("with --sessions, --nodes needs the command of a server after --")
	case !hasService:
		config.Nodes = 0
	}
	if _, problem := add.Settings(); problem != nil {
		return exit.AsUsage(problem)
	}
	return nil
}

// readWithoutService reads the flags of a cluster that has key-value nodes, or none. Only the latter can have key rules of its own.
func (f *devFlags) readWithoutService(command *cobra.Command) error {
	config, set := &f.config, command.Flags()
	isGiven := func(name string) bool { return cli.SourceOf(set.Lookup(name)) == cli.SourceFlag }
	for _, name := range f.serviceFlags() {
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
