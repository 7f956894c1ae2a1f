package ring

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

func rollbackCommand(o *connection.Flags) *cobra.Command {
	var request api.RollbackRequest
	command := &cobra.Command{
		Use:   "rollback POINT",
		Short: "Return the slots to the nodes that they had earlier",
		Long: `Return each slot to the node that it had at an earlier point. POINT is a change such as 41 or c41 (see stead ring
history), a version such as 1-7, or a time such as 2h. This is a new change. Weights, zones, drains, settings and pins
do not change.

The command refuses unless every slot can return to its primary. It names the nodes that were removed, are drained or
are down, and the pins that are in the way. Other nodes take the places of followers that cannot return.

The slots go to the nodes that served them then. In a cluster that copies slots, they go where a recent change has planned
them. If the history knows only the primaries of that time, the slots keep their present followers.`,
		Example: `  stead ring rollback c41 --dry-run
  stead ring rollback 2h`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.Complete(1, changeWords),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			if err := setPoint(&request, args[0]); err != nil {
				return err
			}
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

// setPoint reads the argument of a rollback. Unlike in a diff, a number is a change.
func setPoint(request *api.RollbackRequest, text string) error {
	if id, isChange := api.RingPoint("c" + strings.TrimPrefix(text, "c")).Change(); isChange && id != 0 {
		request.Change = id
		return nil
	}
	if version, err := api.ParseVersion(text); err == nil && version.Generation != 0 && ringPoint.MatchString(text) {
		request.At = api.RingPoint(text)
		return nil
	}
	at, err := cli.ParseHistoryTime(text, time.Now())
	if err != nil || ringPoint.MatchString(text) {
		return exit.Usage("%q is not a change such as 41, a version such as 1-7, or a time such as 2h", text)
	}
	request.At = api.PointAt(at)
	return nil
}
