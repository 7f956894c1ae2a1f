package setup

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// AdviceInSetup returns the advice for a message. Servers name their flags, which a user of stead setup changes in stead.toml.
func AdviceInSetup(command *cobra.Command, message, advice string) string {
	s := connection.SetupOf(command)
	if s == nil {
		return advice
	}
	sections := map[string]*pflag.FlagSet{
		spec.Control: servers.ControlSection().Flags,
		spec.Node:    servers.SidecarSection().Flags,
		spec.Proxy:   servers.ProxySection().Flags,
	}
	if command.CommandPath() == "stead setup apply" {
		sections[spec.Image] = imageSection().Flags
	}
	return s.Advise(message, advice, sections, command.Flags())
}
