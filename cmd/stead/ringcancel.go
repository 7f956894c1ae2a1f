package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

func cancelCommand(o *clientFlags) *cobra.Command {
	return &cobra.Command{
		Use:               "cancel CHANGE",
		Short:             "Cancel a running change; slots that have not moved stay where they are",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: o.complete(1, changeWords),
		RunE: o.run(func(s *clientCommand, args []string) error {
			id, err := strconv.ParseUint(strings.TrimPrefix(args[0], "c"), 10, 53)
			if err != nil || id == 0 {
				return usage("%q is not a change such as c12", args[0])
			}
			changed, err := s.Client.CancelChange(s.Context(), api.ChangeID(id))
			if err != nil {
				return err
			}
			isReversed := changed.Change != api.ChangeID(id) // a new change returns to the earlier number of replicas
			return printChanged(s, changed, outcome{did: fmt.Sprintf("cancelled c%d", id), movesSlots: isReversed, leftOn: theirDisks})
		}),
	}
}
