// Package snapshot has stead snapshot.
package snapshot

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/controlplane"
)

// snapshotSizeMax is the maximum size of a snapshot in bytes. It is verified in memory.
const snapshotSizeMax = api.ServicesMax * 256 << 20

// Command returns stead snapshot.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "Save, inspect and restore the control plane's state",
		Long: `Save, inspect and restore the control plane's state: nodes, slots, settings and history. For the state of the
service, use stead backup. Keep snapshots secret, because they contain the cluster's hash key.

A snapshot has all services of the cluster. With --service, "save" and "restore" take only that one.`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	o := connection.AddFlags(command)
	command.AddCommand(snapshotSaveCommand(o), snapshotInspectCommand(o), snapshotRestoreCommand(o))
	return command
}

func snapshotInspectCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE|-",
		Short: "Verify a snapshot of the control plane and describe it, without a cluster",
		Args:  cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			if o.Output != output.AsTable && o.Output != output.AsJSON {
				return exit.Usage("--output is table or json, not %q", o.Output)
			}
			facts, err := inspectSnapshot(command, args[0])
			if err != nil {
				return err
			}
			return output.NewPrinter(command, o.Output).Print(facts, func(t *output.Table) { drawSnapshot(t, facts) })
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

func drawSnapshot(t *output.Table, facts api.SnapshotInfo) {
	settings := facts.Settings
	t.Add("cluster", facts.Cluster)
	t.Add("generation", facts.Version.Generation)
	t.Add("ring", facts.Version)
	t.Add("index", facts.Index)
	t.Add("level", facts.Level)
	t.Add("time", output.Time(facts.Time))
	t.Add("service", fmt.Sprintf("%s (state %s)", settings.Service, settings.State))
	t.Add("keys", strings.Join(settings.Keys, ", "))
	t.Add("no key", settings.NoKey)
	t.Add("nodes", facts.Nodes)
	t.Add("slots", fmt.Sprintf("%d, %s each, %d unassigned, %d recovering", facts.Slots, output.Plural(settings.Replicas, "replica"), facts.Unassigned, facts.Recovering))
	t.Add("changes", fmt.Sprintf("%d kept, the newest %d", facts.Changes, facts.Change))
	if len(facts.Routes) > 0 {
		t.Add("routes", strings.Join(facts.Routes, ", "))
	}
	for _, added := range facts.Added {
		t.Add("service", fmt.Sprintf("%s (state %s): ring %s, %s", added.Settings.Service, added.Settings.State, added.Version, output.Plural(added.Nodes, "node")))
	}
	t.Add("size", output.Plural(int(facts.Bytes), "byte"))
	t.Add("digest", facts.Digest+" OK")
}
