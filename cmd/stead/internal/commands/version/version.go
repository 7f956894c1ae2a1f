// Package version has stead version.
package version

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/build"
)

// Command returns stead version.
func Command() *cobra.Command {
	var format string
	command := &cobra.Command{
		Use:   "version",
		Short: "Show the version",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			this := build.This()
			switch format {
			case output.AsJSON:
				return output.WriteJSON(command.OutOrStdout(), this)
			case output.AsTable:
				_, err := fmt.Fprintln(command.OutOrStdout(), describeBuild(this))
				return err
			default:
				return exit.Usage("--output is table or json, not %q", format)
			}
		},
	}
	command.Flags().StringVarP(&format, "output", "o", output.AsTable, "table or json")
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON)
	return command
}

func describeBuild(this build.Info) string {
	text := fmt.Sprintf("stead %s %s %s", this.Version, this.Go, this.Platform)
	if this.Revision == "" {
		return text
	}
	if this.Modified {
		return text + " " + this.Revision + " (modified)"
	}
	return text + " " + this.Revision
}
