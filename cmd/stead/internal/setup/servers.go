package setup

import (
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/nodesync"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// CheckServers checks the static nodes of all services.
func CheckServers(s *spec.Spec) error {
	for _, service := range s.Added {
		if _, err := serversOf(service); err != nil {
			return err
		}
	}
	return nil
}

// serversOf returns the static nodes of a service, with the ids that stead nodes sync gives them.
func serversOf(s *spec.Spec) ([]decide.Server, error) {
	answer, err := nodesync.ParseList([]byte(plan.ServerList(s)))
	if err != nil {
		return nil, spec.Mistake(s.Sections[spec.Service].Find("nodes").Line, "nodes: %s", strings.ReplaceAll(err.Error(), "line ", "entry "))
	}
	return answer.Servers, nil
}
