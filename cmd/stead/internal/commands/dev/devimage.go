package dev

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/dev"
)

// readImage makes the nodes fit for --image. args replace the image's command.
func (f *devFlags) readImage(command *cobra.Command, args []string) error {
	if _, err := f.image.Read(); err != nil {
		return err
	}
	set := command.Flags()
	if f.image.Name == "" {
		if given := f.image.Arguments(); len(given) > 0 {
			name, _, _ := strings.Cut(given[0], "=")
			return exit.Usage("%s needs --image", name)
		}
		return nil
	}
	for _, name := range []string{"per-key", "sandbox", "allow-deploy"} {
		if flag := set.Lookup(name); flag.Changed && flag.Value.String() == "false" {
			return exit.Usage("--image needs --%s", name)
		}
		if err := set.Set(name, "true"); err != nil {
			return err
		}
	}
	// The flags of this start replace those of earlier starts with the same --data-dir.
	f.deploy = slices.Concat([]string{"--reset", "--force", "--health=" + f.config.Service.HealthPath}, f.image.Arguments(), []string{"--"}, args)
	return nil
}

// deployToDev gives the image, if there is one, to all keys of a cluster.
func (f *devFlags) deployToDev(command *cobra.Command, summary dev.Summary) error {
	if f.deploy == nil {
		return nil
	}
	return programs.DeployAsDefault(command, "", append([]string{"--control=" + summary.Members()}, f.deploy...))
}
