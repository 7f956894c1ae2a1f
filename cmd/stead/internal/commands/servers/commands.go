// Package servers has the commands of "Run on your machines" in stead help: control, proxy, sidecar and node. It turns their flags into
// the configuration of a plane. Package daemon owns the process around it.
package servers

import "github.com/spf13/cobra"

// Commands returns the commands of the group, the most used first.
func Commands() []*cobra.Command {
	return []*cobra.Command{ControlCommand(), proxyCommand(), SidecarCommand(), NodeCommand()}
}
