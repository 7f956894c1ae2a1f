package setup

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// CheckSpec checks each section of stead.toml with the flags of its command, as far as that is possible away from the machines.
func CheckSpec(s *spec.Spec) error {
	sections := map[string]func() spec.Command{
		spec.Control: servers.ControlSection, spec.Node: servers.SidecarSection, spec.Image: imageSection, spec.Proxy: servers.ProxySection, spec.Archive: archiveSection,
	}
	if !s.HasSidecar() {
		sections[spec.Node] = servers.NodeSection
	}
	return s.Check(func(name string) spec.Command {
		command := sections[name]()
		cli.TrimLists(command.Flags)
		return command
	})
}

func imageSection() spec.Command {
	var image programs.ImageFlags
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	image.Add(flags)
	flags.StringArray("command", nil, "")
	return spec.Command{Name: "for an image, stead deploy", Flags: flags, Validate: func() error {
		if image.Name == "" || image.Name == "-" {
			return errors.New(`the section needs image = "REFERENCE", or the path of an archive`)
		}
		_, err := image.Read()
		return err
	}}
}

func archiveSection() spec.Command {
	flags, enable := pflag.NewFlagSet("", pflag.ContinueOnError), archive.EnableCommand()
	url, location := flags.String("url", "", ""), cli.AddLocationFlags(flags)
	location.IsKnown = true
	flags.AddFlag(enable.Flag("keep"))
	flags.AddFlag(enable.Flag("every"))
	return spec.Command{Name: "stead archive enable", Flags: flags, Validate: func() error {
		if *url == "" {
			return errors.New(`the archive needs url = "s3://BUCKET/PATH"`)
		}
		_, err := location.Location(*url)
		return err
	}}
}
