package changes

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// PlacingFlags are the flags of the commands that move or pin slots.
type PlacingFlags struct {
	Node                     string
	IsAlone, IsHex, IsDryRun bool
}

// AddTo adds --dry-run to a command, and --node and --hex if it has a node and keys.
func (f *PlacingFlags) AddTo(command *cobra.Command, hasNode, hasKeys bool) *cobra.Command {
	if hasNode {
		command.Flags().StringVar(&f.Node, "node", "", "`id` of the node")
	}
	if hasKeys {
		command.Flags().BoolVar(&f.IsHex, "hex", false, "the keys are in hex")
	}
	command.Flags().BoolVar(&f.IsDryRun, "dry-run", false, "only show what it would do")
	command.ValidArgsFunction = cobra.NoFileCompletions
	return command
}

// Keys returns the arguments as encoded keys.
func (f *PlacingFlags) Keys(s *connection.Session, args []string) (keys []string, err error) {
	for _, arg := range args {
		key, err := s.LookUpKey(arg, f.IsHex)
		if err != nil {
			return nil, err
		}
		if err := cli.CheckKeys(string(key)); err != nil {
			return nil, err
		}
		keys = append(keys, api.EncodeKey(key))
	}
	return keys, nil
}

// Apply does all of a request, or nothing.
func (f *PlacingFlags) Apply(s *connection.Session, request api.PlanRequest) error {
	if problem := request.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	request.Apply = !f.IsDryRun
	plan, err := s.Client.Plan(s.Context(), request)
	if err != nil {
		return err
	}
	if !s.Out.JSON {
		plan.Modulo = nil // hash mod N cannot place a slot, so there is nothing to compare
	}
	if err := PrintPlan(s, plan); err != nil || len(plan.Blocked) == 0 {
		return err
	}
	return fmt.Errorf("%s of the plan cannot be done", output.Plural(len(plan.Blocked), "part"))
}
