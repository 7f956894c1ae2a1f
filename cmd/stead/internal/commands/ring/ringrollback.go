package ring

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

func rollbackCommand(o *connection.Flags) *cobra.Command {
	var request api.RollbackRequest
	command := &cobra.Command{
		Use:   "rollback CHANGE",
		Short: "Assign the slots as an earlier change did",
		Long: `Assign each slot to the node that it had after an earlier change (see stead ring history). This is a new change.
Slots of nodes that no longer exist go to other nodes. Weights, zones, settings and pins do not change.

An old change no longer has its plan, so the slots return to where they were when that change ended. If the history knows
only the primaries of that time, the slots keep their present followers.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.Complete(1, changeWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "c"), 10, 53)
			if err != nil || id == 0 {
				return exit.Usage("%q is not a change such as 41", args[0])
			}
			request.Change = api.ChangeID(id)
			if err := checkExpect(s, request.Expect); err != nil {
				return err
			}
			plan, err := s.Client.Rollback(s.Context(), request)
			if err != nil {
				return err
			}
			return changes.PrintPlan(s, plan)
		}),
	}
	command.Flags().BoolVar(&request.DryRun, "dry-run", false, "only show what it would do")
	command.Flags().StringVar(&request.Expect, "expect", "", "apply it only if the plan has this `digest`")
	return command
}
