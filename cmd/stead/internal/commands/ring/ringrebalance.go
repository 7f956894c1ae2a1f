package ring

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

func rebalanceCommand(o *connection.Flags) *cobra.Command {
	var dryRun, yes bool
	command := &cobra.Command{
		Use:   "rebalance",
		Short: "Distribute the slots by the weights of the nodes",
		Long: `Distribute the slots by the weights of the nodes. If the failure of one node would give another more than 1.1 times its
share, also copy followers to other nodes, as far as that helps.

In mode none, slots move without their state. On a terminal, the command asks before it takes slots from nodes with
on_down wait.`,
		Args: cobra.NoArgs,
		RunE: o.Run(func(s *connection.Session, _ []string) error {
			if !dryRun {
				return rebalance(s, !yes && cli.IsTerminal(s.Command.InOrStdin()), api.ChangeID(o.CheckChange))
			}
			plan, err := s.Client.Plan(s.Context(), api.PlanRequest{Rebalance: true})
			if err != nil {
				return err
			}
			return changes.PrintPlan(s, plan)
		}),
	}
	command.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would move")
	command.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}

// rebalance begins a rebalance. After a question, it does so only if the ring has had no change meanwhile. seen is that of --check-change.
func rebalance(s *connection.Session, asks bool, seen api.ChangeID) error {
	ctx := s.Context()
	if asks && !s.HasIdempotencyKey { // a repetition has to send the same request
		plan, err := s.Client.Plan(ctx, api.PlanRequest{Rebalance: true})
		if err != nil {
			return err
		}
		if plan.LeavesWaiting > 0 {
			question := fmt.Sprintf("%s of %d would move without their state, so their keys begin empty. Rebalance?", output.Plural(plan.LeavesState, "slot"), plan.Slots)
			if err := cli.Confirm(s.Command, question, false); err != nil {
				return err
			}
			ctx = client.WithIfMatch(ctx, cmp.Or(seen, plan.Change))
		}
	}
	changed, err := s.Client.Rebalance(ctx)
	if err != nil {
		return err
	}
	return changes.Print(s, changed, changes.Outcome{Did: "began to rebalance the ring", MovesSlots: true, LeftOn: changes.TheirDisks})
}
