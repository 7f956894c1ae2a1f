package main

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/terminal"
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

func snapshotSaveCommand(o *clientFlags) *cobra.Command {
	var replace bool
	command := &cobra.Command{
		Use:     "save FILE|-",
		Short:   "Save the state to a file, or to stdout",
		Example: "  stead snapshot save stead.snapshot\n  stead snapshot save - | gzip > stead.snapshot.gz",
		Args:    cobra.ExactArgs(1),
		RunE: o.run(func(s *clientCommand, args []string) error {
			return saveSnapshot(s, args[0], replace)
		}),
	}
	command.Flags().BoolVar(&replace, "replace", false, "replace the file if it exists")
	keepOldName(command.Flags(), "replace", "force")
	return command
}

// saveSnapshot writes the file only after it has received and verified the whole snapshot.
func saveSnapshot(s *clientCommand, path string, replace bool) error {
	if _, err := os.Lstat(path); path != "-" && err == nil && !replace {
		return advisedError{fmt.Errorf("cannot save to %s: %w", path, fs.ErrExist), "to replace it, add --replace"}
	}
	content, facts, err := fetchSnapshot(s)
	if err != nil {
		return err
	}
	if path == "-" {
		_, err := terminal.ForData(s.stdout()).Write(content)
		return err
	}
	if err := durable.WriteFile(path, content); err != nil {
		return err
	}
	return s.print(facts, func(t *table) {
		t.add("saved", path, fmt.Sprintf("ring %s", facts.Version), plural(int(facts.Bytes), "byte"), "sha256 "+facts.Digest)
	})
}

func fetchSnapshot(s *clientCommand) (content []byte, facts api.SnapshotInfo, err error) {
	body, err := s.Snapshot(s.command.Context())
	if err != nil {
		return nil, facts, err
	}
	defer body.Close()
	if content, err = io.ReadAll(io.LimitReader(body, snapshotSizeMax)); err != nil {
		return nil, facts, fmt.Errorf("cannot save the snapshot: it is incomplete: %w", err)
	}
	if facts, err = controlplane.ReadSnapshot(bytes.NewReader(content)); err != nil {
		return nil, facts, fmt.Errorf("cannot save the snapshot: %w", err)
	}
	return content, facts, nil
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
			s := &clientCommand{command: command, json: o.output == outputJSON}
			return s.print(facts, func(t *table) { drawSnapshot(t, facts) })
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

const restoreWarning = `This replaces the nodes, slots and settings of the whole cluster with those in the snapshot:
ring %s of %s, cluster %s. A new generation begins. Slots respond with 503 until their nodes have reported
what they hold, which takes about a second if the nodes are up. Nodes that are missing in the snapshot register again.
Slots that have moved since the snapshot stay where they are only if their nodes report them. The history marks this
change as lossy.`

func snapshotRestoreCommand(o *clientFlags) *cobra.Command {
	var force, yes bool
	command := &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace the control plane's state with a snapshot",
		Args:  cobra.ExactArgs(1),
		RunE: o.run(func(s *clientCommand, args []string) error {
			return restoreSnapshot(s, args[0], force, yes)
		}),
	}
	command.Flags().BoolVar(&force, "force", false, "restore the snapshot of another cluster; this cluster then becomes that one")
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}

func restoreSnapshot(s *clientCommand, path string, force, yes bool) error {
	facts, err := inspectSnapshot(s.command, path)
	if err != nil {
		return err
	}
	s.say(restoreWarning, facts.Version, formatTime(facts.Time), facts.Cluster)
	s.say(`With --per-key from level %d on, hosts, limits and suspensions stay with a key's life. Otherwise they return by name:
check those of the keys that were deleted and created again since then.`, api.EveryLifeLevel)
	warnOfSlotCount(s, "snapshot", facts.Settings.SlotBits)
	if err := confirm(s.command, "Restore it?", yes); err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("cannot read the snapshot: %w", err)
	}
	defer file.Close()
	changed, err := s.Restore(s.command.Context(), file, facts.Bytes, force)
	if err != nil {
		return err
	}
	return s.printChanged(changed, outcome{did: "replaced the control plane's state with " + path, leftOn: theirDisks})
}
