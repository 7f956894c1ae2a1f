package service

import (
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// numberOrAuto is the value of a flag. 0 stands for auto.
type numberOrAuto int

func (n *numberOrAuto) Type() string { return "number" }

func (n *numberOrAuto) String() string {
	if *n == 0 {
		return cli.Auto
	}
	return strconv.Itoa(int(*n))
}

func (n *numberOrAuto) Set(text string) error {
	number, err := strconv.Atoi(text)
	if text != cli.Auto && (err != nil || number < 1) {
		return errors.New("it is a number from 1 on, or auto")
	}
	*n = numberOrAuto(number)
	return nil
}

// StateFlags configure the state of a new cluster.
type StateFlags struct {
	State      string
	replicas   numberOrAuto
	minInSync  numberOrAuto
	onLastCopy string
	Cache      bool
}

// Add adds the flags of `stead control`.
func (f *StateFlags) Add(command *cobra.Command) {
	flags := command.Flags()
	f.AddKind(command)
	flags.Var(&f.minInSync, "min-in-sync", "in-sync replicas, including the primary, that a slot needs to accept writes; auto: 2 with three replicas, otherwise 1")
	flags.StringVar(&f.onLastCopy, "on-last-copy", string(api.OnLastCopyWait), "what to do with a slot whose last copy was in the memory of a process that has ended: wait, or recreate it empty")
	cli.CompleteWords(command, "on-last-copy", string(api.OnLastCopyWait), string(api.OnLastCopyRecreate))
}

// AddKind adds the flags that `stead dev` has, too.
func (f *StateFlags) AddKind(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&f.State, "state", string(api.StateManaged), "kind of state that the service keeps: managed, hooks or none")
	flags.Var(&f.replicas, "replicas", "replicas of each slot; auto: as many as there are nodes, up to 3, or 1 if the state is not managed")
	flags.BoolVar(&f.Cache, "cache", false, "the nodes are caches, so any node can serve any key; implies --state none and --keys url. Not the sidecar's --caches, which is for SQLite")
	cli.CompleteWords(command, "state", string(api.StateManaged), string(api.StateHooks), string(api.StateNone))
}

// ReadCache sets the defaults of a cluster of caches, if the flags ask for one. keys are the rules of --keys.
func (f *StateFlags) ReadCache(command *cobra.Command, keys *[]string) error {
	if !f.Cache {
		return nil
	}
	if command.Flags().Changed("state") && f.State != string(api.StateNone) {
		return exit.Usage("--cache needs --state none, not %s: %s", f.State, cli.CacheFlagsDiffer)
	}
	f.State = string(api.StateNone)
	if !command.Flags().Changed("keys") {
		*keys = []string{string(api.KeyFromURL)}
	}
	return nil
}

// Kind returns the state and the number of replicas, which is 0 if it follows the nodes.
func (f *StateFlags) Kind() (state api.State, replicas int) {
	if state = api.State(f.State); state != api.StateManaged && f.replicas == 0 {
		return state, 1
	}
	return state, int(f.replicas)
}

// Apply sets the settings. The defaults of --min-in-sync and --on-last-copy are stored as zero values.
func (f *StateFlags) Apply(settings *api.Settings) {
	state, replicas := f.Kind()
	settings.State, settings.Replicas, settings.AutoReplicas = state, replicas, replicas == 0
	settings.MinInSync, settings.OnLastCopy, settings.Cache = 0, "", f.Cache
	settings.AutoMinInSync = f.minInSync == 0 && (replicas == 0 || replicas == api.ReplicasMax)
	if f.minInSync > 1 {
		settings.MinInSync = int(f.minInSync)
	}
	if f.onLastCopy != string(api.OnLastCopyWait) {
		settings.OnLastCopy = api.OnLastCopy(f.onLastCopy)
	}
	*settings = settings.WithoutNodes()
}
