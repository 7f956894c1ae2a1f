package setup

import (
	"cmp"
	"errors"
	"slices"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/commands/archive"
	"github.com/stead-io/stead/cmd/stead/internal/commands/nodes"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// CheckSpec checks each section of stead.toml with the flags of its command, as far as that is possible away from the machines.
func CheckSpec(s *spec.Spec) error {
	for _, added := range s.Added {
		setNodeDefaults(added)
	}
	if err := s.Check(commandOf); err != nil {
		return err
	}
	return cmp.Or(setup.CheckServers(s), plan.CheckPorts(s))
}

func commandOf(s *spec.Spec, section string) spec.Command {
	sections := map[string]func() spec.Command{
		spec.Control: servers.ControlSection, spec.Node: servers.SidecarSection, spec.Image: imageSection, spec.Proxy: servers.ProxySection, spec.Archive: archiveSection,
	}
	if s.IsStatic() {
		sections[spec.Node] = staticSection
	} else if !s.HasSidecar() {
		sections[spec.Node] = servers.NodeSection
	}
	command := sections[section]()
	cli.TrimLists(command.Flags)
	return command
}

func staticSection() spec.Command {
	flags, validate := nodes.StaticFlags()
	return spec.Command{Name: "for static nodes, stead nodes sync", Flags: flags, Validate: validate}
}

// setNodeDefaults gives a new service with a program for each key the settings that earlier clusters lack. Its programs get networks of
// their own, unless a setting asks for another isolation.
func setNodeDefaults(s *spec.Spec) {
	node := s.Sections[spec.Node]
	if !node.IsOn("per-key") {
		return
	}
	node = node.WithDefault("keep-deleted", service.KeepDeletedNew).WithDefault("idle", service.IdleNew)
	if !slices.ContainsFunc([]string{"confine", "more-ports", "no-isolation"}, node.IsOn) && node.Get("sandbox") != "false" {
		node = node.WithDefault("own-network", "true")
	}
	s.Sections[spec.Node] = node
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
