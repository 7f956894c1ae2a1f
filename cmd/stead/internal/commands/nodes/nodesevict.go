package nodes

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// keptSlotsMax is the maximum number of slots in a message about an evicted node.
const keptSlotsMax = 20

func evictCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "evict ID",
		Short: "Move slots off a node that does not respond",
		Long: `Move slots off a node without its cooperation, for a node that hangs or behaves incorrectly. Followers take over its
slots at once, and the node is drained. It keeps slots of which no other node has all of the state; the command lists
them.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeNode(o),
		RunE: runForNode(o, func(s *connection.Session, id api.NodeID, _ []string) error {
			evicted, err := s.Client.EvictNode(s.Context(), id)
			if err != nil {
				return err
			}
			if s.Out.JSON {
				return output.WriteJSON(s.Out.Stdout(), evicted)
			}
			for _, kept := range evicted.Kept {
				s.Out.Say("%s keeps %s: %s (%s)", id, output.Plural(len(kept.Slots), "slot"), kept.Reason, slotNumbers(kept.Slots))
			}
			return changes.Print(s, evicted.ChangeResponse, changes.Outcome{Did: fmt.Sprintf("began to evict %s", id), MovesSlots: true, LeftOn: diskOf(id)})
		}),
	}
}

// slotNumbers returns the numbers of the first slots.
func slotNumbers(slots []api.Slot) string {
	var numbers []string
	for _, slot := range slots[:min(len(slots), keptSlotsMax)] {
		numbers = append(numbers, fmt.Sprint(slot))
	}
	if more := len(slots) - len(numbers); more > 0 {
		numbers = append(numbers, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(numbers, ", ")
}
