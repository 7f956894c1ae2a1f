package daemon

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/kv"
)

// StoreFlags are the flags of a node whose own process has the state: stead node, and a service in Go.
type StoreFlags struct {
	NodeFlags
	Listen string
	Store  kv.StoreKind
}

// Add adds the flags to a command, and groups its help.
func (f *StoreFlags) Add(command *cobra.Command) {
	f.Config, f.Listen = nodesvc.NewConfig(), kv.ListenDefault
	f.NodeFlags.Add(command, &f.Listen)
	flags, config := command.Flags(), &f.Config
	flags.Uint64Var(&config.CopyOut, "copy-out", config.CopyOut, "`bytes` per second for copying slots to other nodes; 0: no limit")
	flags.Uint64Var(&config.CopyIn, "copy-in", config.CopyIn, "`bytes` per second for copying slots from other nodes; 0: no limit")
	flags.IntVar(&config.CopySlots, "copy-slots", config.CopySlots, "number of slots that are copied to other nodes at once")
	flags.Uint64Var(&config.LogBytes, "log-bytes", config.LogBytes, "about how many `bytes` of the replication logs to keep for replicas that were down")
	flags.StringVar((*string)(&f.Store), "store", string(kv.StoreDisk), "where to store values: disk (in --data-dir) or memory")
	cli.CompleteWords(command, "store", string(kv.StoreDisk), string(kv.StoreMemory))
	cli.GroupFlags(command,
		cli.FlagGroup{Title: "Usual flags", Names: "id data-dir control listen store tls-dir"},
		PlaceFlagGroup,
		SecurityFlagGroup,
		ArchiveFlagGroup,
		cli.FlagGroup{Title: "Flags for replication", Names: "copy-slots copy-in copy-out log-bytes check-every"},
		DirectFlagGroup,
	)
}

// Complete returns the configuration in the flags. --data-dir with a store in memory is not an error, so that one command line
// works for both stores.
func (f *StoreFlags) Complete(command *cobra.Command) (nodesvc.Config, error) {
	config, err := f.NodeFlags.Complete(command)
	switch {
	case err != nil:
		return config, err
	case f.Store != kv.StoreDisk && f.Store != kv.StoreMemory:
		return config, exit.Usage("store %q is neither disk nor memory", f.Store)
	case f.Store == kv.StoreDisk && config.DataDir == "":
		return config, exit.WithAdvice(exit.Usage("a store on disk needs a data directory"), "add --data-dir; with --store memory, the state ends with its last replica")
	case f.Store == kv.StoreMemory && config.DataDir != "":
		config.Logger.Warn("--data-dir is not used with --store=memory: the values are lost when the process ends", "data_dir", config.DataDir)
		config.DataDir, f.Server.DataDir = "", ""
	}
	return config, nil
}
