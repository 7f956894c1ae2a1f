// Package keys has the commands of "Work with keys" in stead help. Most subcommands of stead keys are here; sql, kept and put-back, deploy,
// programs and domains are in the packages below.
package keys

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/domains"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys/programs"
)

// Commands returns the commands of the group, the most used first.
func Commands() []*cobra.Command {
	return []*cobra.Command{Command(), programs.DeployCommand(), programs.Command(), domains.Command()}
}
