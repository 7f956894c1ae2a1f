package ring

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/commalist"
)

type planFlags struct {
	add, remove, drain, undrain, weight []string

	rebalance, balance, force, apply bool
	replicas                         int
	expect                           string
}

var planFlagGroups = []cli.FlagGroup{
	{Title: "Flags for the changes", Names: "add remove drain undrain weight replicas rebalance balance"},
	{Title: "Flags for applying the plan", Names: "apply expect force"},
}

func planCommand(o *connection.Flags) *cobra.Command {
	var flags planFlags
	command := &cobra.Command{
		Use:   "plan",
		Short: "Show what changes of nodes would do to the ring, or make them together",
		Long: `Show what changes of nodes, and of the number of replicas, would do to the ring. With --apply, make them, as one change. To apply exactly the plan
that you have seen, add --expect with its digest, or --check-change with the newest change at that time. Changes of
the kinds handover, restart and failover never make --check-change fail. Every plan includes the nodes that have joined
and still wait for their share.

--add gives slots to a node. It can be registered, even drained, or not registered yet; with an address it is then
registered without a lease. --add, --weight and --rebalance distribute all slots by the weights of the nodes.
--drain and --remove move only the slots of these nodes.
--balance evens out the load once, whatever the setting balance. With balance=load, a plan without flags does so, too.

Exit codes: 0 nothing to change, 1 changes (with --apply they were made), 2 failure.`,
		Example: `  stead ring plan --add n9:weight=2,zone=b --remove n1 --drain n3
  stead ring plan --weight n2=3 --apply --check-change 41`,
		Args: cobra.NoArgs,
	}
	command.RunE = exit.Detailed(o.Run(func(s *connection.Session, _ []string) error { return planRing(s, flags) }))
	list := command.Flags().StringArrayVar
	list(&flags.add, "add", nil, "`node` that gets slots: ID[:weight=2][,zone=b][,address=host:port][,on-down=reset]")
	list(&flags.remove, "remove", nil, "`node` to remove")
	list(&flags.drain, "drain", nil, "`node` to drain")
	list(&flags.undrain, "undrain", nil, "drained `node` that may hold slots again")
	list(&flags.weight, "weight", nil, "new weight of a node, as `ID=WEIGHT`")
	command.Flags().BoolVar(&flags.rebalance, "rebalance", false, "distribute the slots by the weights of the nodes")
	command.Flags().BoolVar(&flags.balance, "balance", false, "move slots until each node has its share of the load")
	command.Flags().IntVar(&flags.replicas, "replicas", 0, "new `number` of replicas of each slot; 0: it stays")
	command.Flags().BoolVar(&flags.force, "force", false, "remove nodes even if the only copy of some state is lost")
	command.Flags().BoolVar(&flags.apply, "apply", false, "make the changes")
	command.Flags().StringVar(&flags.expect, "expect", "", "apply the plan only if it has this `digest`")
	cli.GroupFlags(command, planFlagGroups...)
	return command
}

// PlanReplicas is stead ring plan --replicas.
func PlanReplicas(s *connection.Session, replicas int) error {
	return planRing(s, planFlags{replicas: replicas})
}

func planRing(s *connection.Session, flags planFlags) error {
	request, err := flags.request()
	if err != nil {
		return err
	}
	if err := checkExpect(s, flags.expect); err != nil {
		return err
	}
	plan, err := requestPlan(s, request, flags.apply)
	if err != nil {
		return err
	}
	if err := changes.PrintPlan(s, plan); err != nil {
		return err
	}
	switch {
	case len(plan.Blocked) > 0:
		return fmt.Errorf("%s of the plan cannot be done", output.Plural(len(plan.Blocked), "part"))
	case plan.Changes:
		return exit.Result(exit.CodeChanges)
	default:
		return nil
	}
}

// checkExpect returns an error for an empty --expect, which probably is an unset variable in a script.
func checkExpect(s *connection.Session, digest string) error {
	if digest == "" && s.Command.Flags().Changed("expect") {
		return exit.Usage("--expect is empty")
	}
	return nil
}

// requestPlan requests a plan and, with apply, applies exactly this plan if nothing of it is blocked. With an idempotency key it
// applies the plan in the first request: a repetition has to send the same request.
func requestPlan(s *connection.Session, request api.PlanRequest, apply bool) (api.RingPlan, error) {
	ctx := s.Context()
	request.Apply = apply && s.HasIdempotencyKey
	plan, err := s.Client.Plan(ctx, request)
	if err != nil || request.Apply || !apply || len(plan.Blocked) > 0 || !plan.Changes {
		return plan, err
	}
	request.Apply, request.Expect = true, plan.Digest
	return s.Client.Plan(ctx, request)
}

// request returns the request that the flags describe.
func (f planFlags) request() (request api.PlanRequest, err error) {
	request = api.PlanRequest{
		Remove: nodeIDs(f.remove), Drain: nodeIDs(f.drain), Undrain: nodeIDs(f.undrain), Weights: api.PlanWeight{},
		Rebalance: f.rebalance, Balance: f.balance, Force: f.force, Replicas: f.replicas, Expect: f.expect,
	}
	for _, text := range f.add {
		add, err := parseAdd(text)
		if err != nil {
			return request, err
		}
		request.Add = append(request.Add, add)
	}
	for _, text := range f.weight {
		id, value, _ := strings.Cut(text, "=")
		weight, err := strconv.Atoi(value)
		if err != nil {
			return request, exit.Usage("--weight %q is not ID=WEIGHT", text)
		}
		if _, twice := request.Weights[api.NodeID(id)]; twice {
			return request, exit.Usage("--weight names %s twice", id)
		}
		request.Weights[api.NodeID(id)] = weight
	}
	if problem := request.Validate(); problem != nil {
		return request, exit.AsUsage(problem)
	}
	return request, nil
}

func nodeIDs(texts []string) (ids []api.NodeID) {
	for _, text := range texts {
		ids = append(ids, api.NodeID(text))
	}
	return ids
}

// parseAdd parses ID[:name=value[,name=value]...].
func parseAdd(text string) (add api.PlanAdd, err error) {
	id, options, more := strings.Cut(text, ":")
	add.ID = api.NodeID(id)
	if !more {
		return add, nil
	}
	seen := make(map[string]bool)
	for _, option := range commalist.Split(options) {
		name, value, found := strings.Cut(option, "=")
		if seen[name] || found && value == "" {
			return add, exit.Usage("--add %s: %s= is there twice, or has no value", id, name)
		}
		seen[name] = true
		if !found {
			name = "" // invalid
		}
		switch name {
		case "weight":
			if add.Weight, err = strconv.Atoi(value); err != nil || add.Weight == 0 {
				return add, exit.Usage("--add %s: weight %q is not a number from 1", id, value)
			}
		case "zone":
			add.Zone = value
		case "address":
			add.Address = value
		case "on-down":
			add.OnDown = api.OnDown(value)
		default:
			return add, exit.Usage("--add %s: %q is none of weight=, zone=, address=, on-down=", id, option)
		}
	}
	return add, nil
}
