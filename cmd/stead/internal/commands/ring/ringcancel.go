package ring

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

func cancelCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "cancel CHANGE",
		Short: "Cancel a running change; slots that have not moved stay where they are",
		Long: `Cancel a running change; slots that have not moved stay where they are. If the change was a drain, the node is no longer
drained. If it set the number of replicas, the cluster returns to the earlier number. If it was a pin, the key is left
without a pin, even if it had an earlier one.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.Complete(1, changeWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "c"), 10, 53)
			if err != nil || id == 0 {
				return exit.Usage("%q is not a change such as c12", args[0])
			}
			changed, err := s.Client.CancelChange(s.Context(), api.ChangeID(id))
			if err != nil {
				return err
			}
			isReversed := changed.Change != api.ChangeID(id) // a new change returns to the earlier number of replicas
			return changes.Print(s, changed, changes.Outcome{Did: fmt.Sprintf("cancelled c%d", id), MovesSlots: isReversed, LeftOn: changes.TheirDisks})
		}),
	}
}
