// Package services has stead services.
package services

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const servicesLong = `List the services of the cluster, beginning with the first one. All share the members and the proxies. Each has its own
ring, nodes, history, tenants and archive. Its routes say which requests it gets: see "stead help routes".

--service NAME, or the variable STEAD_SERVICE, chooses a service in the other commands, and in nodes and sidecars. Without
it, they mean the first service. The control API of a service is below /services/NAME.`

const removeLong = `Remove a service that has no nodes and no data. The first service cannot be removed.

Requests for its routes then get 404, so that they do not reach another service by accident. "stead services free" ends that.`

var serviceColumns = []string{"SERVICE", "STATE", "NODES", "UP", "ROUTES"}

// Command returns stead services.
func Command() *cobra.Command {
	command := &cobra.Command{Use: "services", Short: "List, add and remove services, with their routes", Long: servicesLong, Args: cobra.NoArgs}
	o := connection.AddClusterFlags(command)
	o.List(command, serviceColumns, func(s *connection.Session, _ []string) error {
		list, err := s.Client.Services(s.Context())
		if err != nil {
			return err
		}
		return s.Out.Print(list, func(t *output.Table) { drawList(t, list) })
	})
	command.AddCommand(addCommand(o), removeCommand(o), freeCommand(o))
	return command
}

func drawList(t *output.Table, list api.ServiceList) {
	t.Header = serviceColumns
	for i, service := range list.Services {
		without := "-"
		if i == 0 {
			without = "(all other requests)"
		}
		nodes := service.Nodes
		t.Add(service.Name, describeState(service), nodes.Up+nodes.Suspect+nodes.Down, nodes.Up, cmp.Or(strings.Join(service.Routes, ", "), without))
	}
	for _, removed := range list.Removed {
		t.Add(removed.Name, "removed", 0, 0, strings.Join(removed.Routes, ", "))
	}
}

func describeState(service api.Service) string {
	switch {
	case service.Stateless:
		return "stateless"
	case service.Sessions != "":
		return "sessions"
	case service.Cache:
		return "cache"
	default:
		return string(service.State)
	}
}

func removeCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a service that has no nodes and no data", Long: removeLong, Args: cobra.ExactArgs(1),
		Example:           "  stead services remove assets",
		ValidArgsFunction: o.Complete(1, addedNames),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			removed, err := s.Client.RemoveService(s.Context(), args[0])
			if err != nil {
				return err
			}
			var next string
			if routes := removed.Service.Routes; len(routes) > 0 {
				next = fmt.Sprintf("requests for %s get 404; to let other services get them: stead services free %s", strings.Join(routes, ", "), args[0])
			}
			return printChange(s, removed, "removed", next)
		}),
	}
}

func freeCommand(o *connection.Flags) *cobra.Command {
	return &cobra.Command{
		Use: "free NAME", Short: "Let other services get the requests for a removed service's routes", Args: cobra.ExactArgs(1),
		Example:           "  stead services free assets",
		ValidArgsFunction: o.Complete(1, removedNames),
		RunE: o.Run(func(s *connection.Session, args []string) error {
			freed, err := s.Client.FreeRoutes(s.Context(), args[0])
			if err != nil {
				return err
			}
			return printChange(s, freed, "freed", "")
		}),
	}
}

// printChange prints what was done to a service, and then what the user may do next.
func printChange(s *connection.Session, changed api.ServiceChanged, did, next string) error {
	if changed.Note != "" {
		s.Out.Tell("%s", changed.Note)
	}
	err := s.Out.Print(changed, func(t *output.Table) { t.Add(did, changed.Service.Name, strings.Join(changed.Service.Routes, ", ")) })
	if next != "" {
		s.Out.Tell("next:  %s", next)
	}
	return err
}

func addedNames(ctx context.Context, c *client.Client) []string {
	names := connection.ServiceNames(ctx, c)
	return names[min(1, len(names)):]
}

func removedNames(ctx context.Context, c *client.Client) (names []string) {
	list, _ := c.Services(ctx) // a shell shows no error
	for _, removed := range list.Removed {
		names = append(names, removed.Name)
	}
	return names
}
