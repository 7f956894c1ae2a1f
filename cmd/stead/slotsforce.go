package main

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// slotToForce returns the slot that the arguments name. With --diverged they name none.
func slotToForce(args []string, diverged bool) (api.Slot, error) {
	switch {
	case diverged == (len(args) == 1):
		return 0, usage("name one slot, or --diverged")
	case diverged:
		return 0, nil
	default:
		return slotArgument(args[0])
	}
}

// forceDiverged forces every slot to a node in which its log has diverged from that of another node.
func forceDiverged(s *clientCommand, id api.NodeID) error {
	feed, err := s.Slots(s.command.Context())
	if err != nil {
		return err
	}
	forced := []api.Slot{}
	for _, slot := range feed.Slots {
		if slot.PrimaryReplica().Store != api.StoreDiverged || !slot.Holds(id) {
			continue
		}
		if _, err := s.ForceSlot(s.command.Context(), slot.Slot, id); err != nil {
			return fmt.Errorf("cannot force slot %d, after %d others: %w", slot.Slot, len(forced), err)
		}
		forced = append(forced, slot.Slot)
	}
	if len(forced) == 0 {
		return fmt.Errorf("node %s has no slot whose replicas have diverged; stead doctor names the nodes that have", id)
	}
	if s.json {
		return writeJSON(s.stdout(), map[string]any{"node": id, "slots": forced})
	}
	_, err = fmt.Fprintf(s.stdout(), "%d slots continue with the writes of %s\n", len(forced), id)
	return err
}
