package main

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func rollbackCommand(o *clientFlags) *cobra.Command {
	var request api.RollbackRequest
	command := &cobra.Command{
		Use:   "rollback CHANGE",
		Short: "Assign the slots as an earlier change did",
		Long: `Assign each slot to the node that it had after an earlier change (see stead ring history). This is a new change.
Slots of nodes that no longer exist go to other nodes. Weights, zones and settings do not change.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.complete(1, changeWords),
		RunE: o.run(func(s *clientCommand, args []string) error {
			id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "c"), 10, 53)
			if err != nil || id == 0 {
				return usage("%q is not a change such as 41", args[0])
			}
			request.Change = api.ChangeID(id)
			if err := checkExpect(s, request.Expect); err != nil {
				return err
			}
			plan, err := s.Client.Rollback(s.Context(), request)
			if err != nil {
				return err
			}
			return printPlan(s, plan)
		}),
	}
	command.Flags().BoolVar(&request.DryRun, "dry-run", false, "only show what it would do")
	command.Flags().StringVar(&request.Expect, "expect", "", "apply it only if the plan has this `digest`")
	return command
}
