package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

// placingFlags are the flags of the commands that move or pin slots.
type placingFlags struct {
	node                     string
	isAlone, isHex, isDryRun bool
}

func (f *placingFlags) addTo(command *cobra.Command, hasNode, hasKeys bool) *cobra.Command {
	if hasNode {
		command.Flags().StringVar(&f.node, "node", "", "`id` of the node")
	}
	if hasKeys {
		command.Flags().BoolVar(&f.isHex, "hex", false, "the keys are in hex")
	}
	command.Flags().BoolVar(&f.isDryRun, "dry-run", false, "only show what it would do")
	command.ValidArgsFunction = cobra.NoFileCompletions
	return command
}

// keys returns the arguments as encoded keys.
func (f *placingFlags) keys(s *clientCommand, args []string) (keys []string, err error) {
	for _, arg := range args {
		key, err := s.lookUpKey(arg, f.isHex)
		if err != nil {
			return nil, err
		}
		if err := checkKeys(string(key)); err != nil {
			return nil, err
		}
		keys = append(keys, api.EncodeKey(key))
	}
	return keys, nil
}

// apply does all of a request, or nothing.
func (f *placingFlags) apply(s *clientCommand, request api.PlanRequest) error {
	if problem := request.Validate(); problem != nil {
		return usageError{problem}
	}
	request.Apply = !f.isDryRun
	plan, err := s.Client.Plan(s.Context(), request)
	if err != nil {
		return err
	}
	if !s.out.json {
		plan.Modulo = nil // hash mod N cannot place a slot, so there is nothing to compare
	}
	if err := printPlan(s, plan); err != nil || len(plan.Blocked) == 0 {
		return err
	}
	return fmt.Errorf("%s of the plan cannot be done", plural(len(plan.Blocked), "part"))
}
