package slots

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func forceCommand(o *connection.Flags) *cobra.Command {
	var node string
	var sure, diverged bool
	command := &cobra.Command{
		Use:   "force {SLOT | --diverged} --node ID --yes",
		Short: "Make a node the only replica of a slot that no node serves",
		Long: `Make a node the only replica of a slot that no node serves, even if the node has none of the slot's state. This is
the last resort for a slot whose nodes will not come back. The state on other nodes is lost, including writes
that a node has acknowledged while it was cut off. The history marks the change as lossy.

If the primary is up, use stead slots move or stead nodes drain, which move the slot with its state. If it is up but
hangs, stop it first.

If other nodes were in sync earlier, do not force the slot. Remove the lost nodes with stead nodes remove ID --force
instead, so that the slot continues with the most complete log among the earlier replicas.

With --diverged, force every slot in which the node and another one each have writes that the other lacks, and
every slot that damaged files have cost its last whole replica. The node continues with what it has. Save the
directories of both nodes first.

"stead help lost-slots" says what to do after a replaced disk or damaged files, and what becomes of each key.`,
		Example:           "  stead slots force 1234 --node n3 --yes\n  stead slots force --diverged --node n2 --yes",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: o.Complete(1, slotWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			slot, err := slotToForce(args, diverged)
			if err != nil {
				return err
			}
			if node == "" {
				return exit.Usage("--node is required")
			}
			id := api.NodeID(node)
			if err := id.Validate(); err != nil {
				return exit.AsUsage(fmt.Errorf("--node: %w", err))
			}
			if !sure {
				return exit.Usage("state may be lost: to do it anyway, add --yes")
			}
			if diverged {
				return forceDiverged(s, id)
			}
			changed, err := s.Client.ForceSlot(s.Context(), slot, id)
			if err != nil {
				return err
			}
			return changes.Print(s, changed, changes.Outcome{Did: fmt.Sprintf("made %s the only replica of slot %d", id, slot), LeftOn: changes.TheirDisks})
		}),
	}
	command.Flags().StringVar(&node, "node", "", "`id` of the node that gets the slot")
	command.Flags().BoolVar(&diverged, "diverged", false, "force all slots in which the node's writes and those of another node have diverged, or are damaged")
	command.Flags().BoolVar(&sure, "yes", false, "lose the slot's state on other nodes")
	return command
}

// slotToForce returns the slot that the arguments name. With --diverged they name none.
func slotToForce(args []string, diverged bool) (api.Slot, error) {
	switch {
	case diverged == (len(args) == 1):
		return 0, exit.Usage("name one slot, or --diverged")
	case diverged:
		return 0, nil
	default:
		return slotArgument(args[0])
	}
}

// forceDiverged forces every slot to a node in which its log has diverged from that of another node.
func forceDiverged(s *connection.Session, id api.NodeID) error {
	feed, err := s.Client.Slots(s.Context())
	if err != nil {
		return err
	}
	forced := []api.Slot{}
	for _, slot := range feed.Slots {
		if slot.PrimaryReplica().Store != api.StoreDiverged || !slot.Holds(id) {
			continue
		}
		if _, err := s.Client.ForceSlot(s.Context(), slot.Slot, id); err != nil {
			return fmt.Errorf("cannot force slot %d, after %d others: %w", slot.Slot, len(forced), err)
		}
		forced = append(forced, slot.Slot)
	}
	if len(forced) == 0 {
		return fmt.Errorf("node %s has no slot whose replicas have diverged; stead doctor names the nodes that have", id)
	}
	if s.Out.JSON {
		return output.WriteJSON(s.Out.Stdout(), map[string]any{"node": id, "slots": forced})
	}
	_, err = fmt.Fprintf(s.Out.Stdout(), "%d slots continue with the writes of %s\n", len(forced), id)
	return err
}
