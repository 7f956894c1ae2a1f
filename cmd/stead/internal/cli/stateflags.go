package cli

import (
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// numberOrAuto is the value of a flag. 0 stands for auto.
type numberOrAuto int

func (n *numberOrAuto) Type() string { return "number" }

func (n *numberOrAuto) String() string {
	if *n == 0 {
		return Auto
	}
	return strconv.Itoa(int(*n))
}

func (n *numberOrAuto) Set(text string) error {
	number, err := strconv.Atoi(text)
	if text != Auto && (err != nil || number < 1) {
		return errors.New("it is a number from 1 on, or auto")
	}
	*n = numberOrAuto(number)
	return nil
}

// StateFlags configure the state of a new cluster or service.
type StateFlags struct {
	State      string
	replicas   numberOrAuto
	minInSync  numberOrAuto
	onLastCopy string
	Cache      bool
	Groups     api.Groups
	Sessions   string
}

// Add adds the flags of `stead control` and `stead services add`.
func (f *StateFlags) Add(command *cobra.Command) {
	flags := command.Flags()
	f.AddKind(command)
	flags.Var(&f.minInSync, "min-in-sync", "in-sync replicas, including the primary, that a slot needs to accept writes; auto: 2 with three replicas, otherwise 1")
	flags.StringVar(&f.onLastCopy, "on-last-copy", string(api.OnLastCopyWait), "what to do with a slot whose last copy was in the memory of a process that has ended: wait, or recreate it empty")
	CompleteWords(command, "on-last-copy", string(api.OnLastCopyWait), string(api.OnLastCopyRecreate))
}

// AddKind adds the flags that `stead dev` has, too.
func (f *StateFlags) AddKind(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&f.State, "state", string(api.StateManaged), "kind of state that the service keeps: managed, hooks or none")
	flags.Var(&f.replicas, "replicas", "replicas of each slot; auto: as many as there are nodes, up to 3, or 1 if the state is not managed")
	flags.BoolVar(&f.Cache, "cache", false, "the nodes are caches, so any node can serve any key; implies --state none and --keys url. Not the sidecar's --caches, which is for SQLite")
	flags.IntVar((*int)(&f.Groups), "groups", 0,
		"with --per-key or --sqlite: hash the keys into this `number` of groups, each with one directory or database; 0: each key has its own")
	flags.StringVar(&f.Sessions, "sessions", "", "`place` of the servers' own sessions, for routing without keys: cookie, header:NAME or location:/PREFIX/; implies --state none")
	CompleteWords(command, "state", string(api.StateManaged), string(api.StateHooks), string(api.StateNone))
}

// Read returns the flags as those of a new service. It leaves out a default of --state, which depends on other flags.
func (f *StateFlags) Read(command *cobra.Command) (api.ServiceAdd, error) {
	add := api.ServiceAdd{Cache: f.Cache, Replicas: int(f.replicas), MinInSync: int(f.minInSync), OnLastCopy: api.OnLastCopy(f.onLastCopy)}
	add.Groups, add.Sessions = f.Groups, api.Sessions(f.Sessions).Stored()
	if !command.Flags().Changed("state") {
		return add, nil
	}
	if add.State = api.State(f.State); add.State == "" {
		return add, exit.Usage("--state is managed, hooks or none")
	}
	if f.Cache && add.State != api.StateNone {
		return add, exit.Usage("--cache needs --state none, not %s: %s", f.State, CacheFlagsDiffer)
	}
	return add, nil
}

// Kind returns the state and the number of replicas, which is 0 if it follows the nodes.
func (f *StateFlags) Kind() (state api.State, replicas int) {
	add := api.ServiceAdd{State: api.State(f.State), Replicas: int(f.replicas)}
	if f.Cache || api.Sessions(f.Sessions).Stored() != "" {
		add.State = api.StateNone
	}
	settings, _ := add.Settings() // these fields cannot contradict each other
	if settings.AutoReplicas {
		return settings.State, 0
	}
	return settings.State, settings.Replicas
}
