package snapshot

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/backups"
)

const snapshotRestoreLong = `Replace the nodes, slots and settings of the whole cluster with those in a snapshot. That undoes later drains, weights and removals,
but changes no key's data. Start all nodes before, or soon afterwards: slots respond with 503 until the nodes have reported what they hold.
The restore takes effect on all members or on none. After the error ambiguous, "stead ring history" shows which.

From the snapshot come the cluster's id, its number of slots, limits, hosts, pins, releases and the suspensions by operators. The cluster
keeps its members, tokens, newer releases and the progress of webhooks. It merges the history, the erasures and the former archives. Jobs in
the snapshot do not run, and a new archive begins. "stead restore --new-cluster" and "stead archive rebuild" do the same, but keep the new
cluster's id and nodes.

A snapshot with several services restores each of them, one after another, and adds those that the cluster lacks. Other services stay as they
are. With --service, only that service is restored, and the others go on serving. A service keeps its routes, if it has any or has not
changed its id.

With --per-key, no key gets the hosts, limits, pin or suspension of a former owner of its name. A running cluster keeps those that it has.
New members suspend each key that has any of these until its node confirms that the owner is the same. "stead keys suspended" lists such
keys, and an operator's "stead keys resume KEY" skips the check. Set the hosts and limits again for keys that are newer than the snapshot.
A key that Stead itself had suspended is served until it fails again.`

const restoreWarning = `This replaces the nodes, slots and settings of %s with those in the snapshot:
ring %s of %s, cluster %s. A new generation begins. Slots respond with 503 until their nodes have reported
what they hold, which takes about a second if the nodes are up. Nodes that are missing in the snapshot register again.
Slots that have moved since the snapshot stay where they are only if their nodes report them. The history marks this
change as lossy.`

func snapshotRestoreCommand(o *connection.Flags) *cobra.Command {
	var force, yes bool
	command := &cobra.Command{
		Use:   "restore FILE",
		Short: "Replace the control plane's state with a snapshot",
		Long:  snapshotRestoreLong,
		Args:  cobra.ExactArgs(1),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			return restoreSnapshot(s, args[0], force, yes)
		}),
	}
	command.Flags().BoolVar(&force, "force", false, "restore the snapshot of another cluster; this cluster then becomes that one")
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}

func restoreSnapshot(s *connection.Session, path string, force, yes bool) error {
	facts, err := inspectSnapshot(s.Command, path)
	if err != nil {
		return err
	}
	what, part := restoredPart(s, facts)
	s.Out.Say(restoreWarning, what, part.Version, output.Time(part.Time), part.Cluster)
	s.Out.Say(`With --per-key, hosts, limits and suspensions stay with a key's life. Otherwise they return by name:
check those of the keys that were deleted and created again since then.`)
	backups.WarnOfSlotCount(s, "snapshot", part.Settings.SlotBits)
	if err := cli.Confirm(s.Command, "Restore it?", yes); err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("cannot read the snapshot: %w", err)
	}
	defer file.Close()
	changed, err := s.Client.Restore(s.Context(), file, facts.Bytes, force)
	if err != nil {
		return err
	}
	return changes.Print(s, changed, changes.Outcome{Did: "replaced the control plane's state with " + path, LeftOn: changes.TheirDisks})
}

// restoredPart returns what a restore replaces, in words, and the part of the snapshot that the session's service gets.
func restoredPart(s *connection.Session, facts api.SnapshotInfo) (what string, part api.SnapshotInfo) {
	names := []string{facts.Settings.Service}
	for _, added := range facts.Added {
		if added.Settings.Service == s.Service {
			return "service " + s.Service, added
		}
		names = append(names, added.Settings.Service)
	}
	present := connection.ServiceNames(s.Context(), s.Client)
	switch {
	case s.Service == "" && len(names) > 1:
		return "the services " + strings.Join(names, ", "), facts
	case len(present) > 1:
		return "service " + cmp.Or(s.Service, present[0]), facts
	default:
		return "the whole cluster", facts
	}
}
