package console

import (
	"context"
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
)

const servicesPath = "/v1/services"

// splitService returns the service that a path of the API names, or "", and the path in that service's API.
func splitService(path string) (service, rest string) {
	named, isNamed := strings.CutPrefix(path, api.ServicesPrefix)
	if !isNamed {
		return "", path
	}
	service, rest, _ = strings.Cut(named, "/")
	return service, "/" + rest
}

// forService returns a member as the API of a service knows it: each service has its own id in place of the cluster's. Only the member
// itself is asked for that id, and with the cluster's, so a member of another cluster still gets no request.
func (m *members) forService(ctx context.Context, asked member, name string) (member, error) {
	if name == "" || asked.cluster == "" {
		return asked, nil
	}
	var list api.ServiceList
	if _, err := m.read(ctx, asked, servicesPath, &list); err != nil {
		return asked, fmt.Errorf("cannot list the services: %w", err)
	}
	if service := list.Find(name); service != nil {
		asked.cluster = service.Cluster
	}
	return asked, nil
}
