// Package start has the commands of "Start here" in stead help: dev, setup, console, doctor and top.
package start

import "github.com/spf13/cobra"

// Commands returns the commands of the group, the most used first.
func Commands() []*cobra.Command {
	return []*cobra.Command{devCommand(), setupCommand(), consoleCommand(), doctorCommand(), topCommand()}
}
