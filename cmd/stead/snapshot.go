package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane"
)

// snapshotSizeMax is the maximum size of a snapshot in bytes. It is verified in memory.
const snapshotSizeMax = 256 << 20

func snapshotCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore the control plane's state",
		Long: `Save, inspect and restore the control plane's state: nodes, slots, settings and history. For the state of the
service, use stead backup. Keep snapshots secret, because they contain the cluster's hash key.`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	o := newOperator(command)
	command.AddCommand(snapshotSaveCommand(o), snapshotInspectCommand(o), snapshotRestoreCommand(o))
	return command
}

func snapshotInspectCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE|-",
		Short: "Verify a snapshot of the control plane and describe it, without a cluster",
		Args:  cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			if o.output != outputTable && o.output != outputJSON {
				return usage("--output is table or json, not %q", o.output)
			}
			facts, err := inspectSnapshot(command, args[0])
			if err != nil {
				return err
			}
			return newPrinter(command, o.output).print(facts, func(t *table) { drawSnapshot(t, facts) })
		},
	}
}

func inspectSnapshot(command *cobra.Command, path string) (api.SnapshotInfo, error) {
	source := command.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return api.SnapshotInfo{}, fmt.Errorf("cannot read the snapshot: %w", err)
		}
		defer file.Close()
		source = file
	}
	facts, err := controlplane.ReadSnapshot(source)
	if err != nil {
		return facts, fmt.Errorf("cannot read %s: %w", path, err)
	}
	return facts, nil
}

func drawSnapshot(t *table, facts api.SnapshotInfo) {
	settings := facts.Settings
	t.add("cluster", facts.Cluster)
	t.add("generation", facts.Version.Generation)
	t.add("ring", facts.Version)
	t.add("index", facts.Index)
	t.add("level", facts.Level)
	t.add("time", formatTime(facts.Time))
	t.add("service", fmt.Sprintf("%s (state %s)", settings.Service, settings.State))
	t.add("keys", strings.Join(settings.Keys, ", "))
	t.add("no key", settings.NoKey)
	t.add("nodes", facts.Nodes)
	t.add("slots", fmt.Sprintf("%d, %s each, %d unassigned, %d recovering", facts.Slots, plural(settings.Replicas, "replica"), facts.Unassigned, facts.Recovering))
	t.add("changes", fmt.Sprintf("%d kept, the newest %d", facts.Changes, facts.Change))
	t.add("size", plural(int(facts.Bytes), "byte"))
	t.add("digest", facts.Digest+" OK")
}
