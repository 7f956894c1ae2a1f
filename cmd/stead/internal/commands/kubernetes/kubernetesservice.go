package kubernetes

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/commands/services"
	"github.com/stead-io/stead/internal/pace"
)

func addServiceCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "add-service NAME", Short: "Add a release's service unless the cluster has it, and give it the release's routes", Args: cobra.ExactArgs(1),
	}
	read := services.AddFlags(command)
	command.RunE = connection.AddClusterFlags(command).Run(func(s *connection.Session, args []string) error {
		add, err := read(args[0])
		if err != nil {
			return err
		}
		for {
			if err = ensureService(s.Context(), s.Client, add); !connection.IsTemporary(err) {
				return err
			}
			s.Out.Say("waiting for the members: %v", err)
			if err := pace.Sleep(s.Context(), repeatDelay); err != nil {
				return err
			}
		}
	})
	return command
}

// ensureService can be repeated. Of an existing service, it changes only the routes.
func ensureService(ctx context.Context, members *client.Client, add api.ServiceAdd) error {
	list, err := members.Services(ctx)
	if err != nil {
		return err
	}
	existing := list.Find(add.Name)
	if existing == nil {
		_, err := members.AddService(ctx, add)
		return err
	}
	wanted, _ := add.Settings() // the flags are checked
	switch {
	case existing.Name == list.Services[0].Name:
		return fmt.Errorf("%s is the cluster's first service: give cluster.service another name", add.Name)
	case existing.State != wanted.State || existing.Stateless != add.Stateless:
		return fmt.Errorf("the cluster has a service %s with another kind of state: give cluster.service another name", add.Name)
	case slices.Equal(existing.Routes, add.Routes):
		return nil
	}
	service, err := members.ForService(add.Name)
	if err != nil {
		return err
	}
	defer service.Close()
	_, err = service.SetCluster(ctx, api.SettingsPatch{Routes: new(append([]string{}, add.Routes...))})
	return err
}

// awaitServiceCommand precedes a node, which would end if the cluster lacked its service. It waits for nothing else, because a node can
// start while the members are away.
func awaitServiceCommand() *cobra.Command {
	command := &cobra.Command{Use: "await-service", Short: "Wait while the members say that they lack the service", Args: cobra.NoArgs}
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, _ []string) error {
		for {
			if _, err := s.Client.Cluster(s.Context()); api.CodeOf(err) != api.CodeServiceUnknown {
				return nil
			}
			s.Out.Say("waiting until the release's job has added the service %s", s.Service)
			if err := pace.Sleep(s.Context(), repeatDelay); err != nil {
				return err
			}
		}
	})
	return command
}
