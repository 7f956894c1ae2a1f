package dev

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/service"
)

// readProgram reads the command line of stead dev --sdk.
func (f *devFlags) readProgram(command *cobra.Command, args []string) error {
	if len(args) == 0 || command.ArgsLenAtDash() != 0 {
		return exit.Usage("--sdk needs the command of a Go program after --")
	}
	groups := programs.ImageFlagGroup.Names + " " + service.PerKeyFlagGroup.Names + " " + service.IsolationFlagGroup.Names
	for _, name := range slices.Concat(f.serviceFlags(), strings.Fields(groups), []string{"cache", "sessions"}) {
		isKeyRule := name == "keys" || name == "no-key"
		if !isKeyRule && cli.SourceOf(command.Flags().Lookup(name)) == cli.SourceFlag {
			return exit.Usage("--%s is for a service behind a sidecar, and with --sdk there is none", name)
		}
	}
	f.config.Program = args
	return f.readCluster(command)
}
