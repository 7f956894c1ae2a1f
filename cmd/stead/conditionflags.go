package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
)

// conditionalWrites lists the subcommands that write to the control plane, and so obey --check-change and --idempotency-key. All
// commands that use the control API accept the two flags, but only these show them.
var conditionalWrites = map[string][]string{
	"archive": {"disable", "drop", "enable", "restore", "rotate"},
	"cluster": {"set"},
	"domains": {"add", "remove"},
	"jobs":    {"cancel", "pause", "resume", "retry"},
	"keys":    {"copy", "delete", "each", "limit", "pin", "resume", "suspend", "unpin"},
	"members": {"add", "remove", "replace"},
	"nodes":   {"drain", "evict", "maintenance", "remove", "undrain", "weight"},
	"ring":    {"cancel", "plan", "rebalance", "rollback"},
	"slots":   {"force", "move"},
}

// showConditions reveals the two flags on the commands of conditionalWrites.
func showConditions(root *cobra.Command) {
	for _, parent := range root.Commands() {
		for _, command := range parent.Commands() {
			if !slices.Contains(conditionalWrites[parent.Name()], command.Name()) {
				continue
			}
			own := command.PersistentFlags()
			for name := range strings.FieldsSeq(cli.ConditionFlagGroup.Names) {
				if own.Lookup(name) == nil {
					copied := *parent.PersistentFlags().Lookup(name) // the parent's other subcommands keep it hidden
					own.AddFlag(&copied)
				}
				own.Lookup(name).Hidden = false
			}
		}
	}
}
