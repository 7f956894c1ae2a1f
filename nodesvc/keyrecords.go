package nodesvc

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// keyRecordsAllower is a ControlPlane that can shut out nodes of earlier versions.
type keyRecordsAllower interface {
	AllowKeyRecords(context.Context, api.NodeID) error
}

// allowKeyRecords returns nil once all nodes can read the records that need api.KeyOperationsLevel, and no node can join that cannot. It asks
// the control plane only the first time. Errors are *api.Problem.
func (m *membership) allowKeyRecords(ctx context.Context) error {
	if m.hasKeyRecords.Load() {
		return nil
	}
	allower, canAllow := m.control.(keyRecordsAllower)
	if !canAllow || m.level.Load() < api.KeyOperationsLevel {
		return api.NewProblem(api.CodeUnsupported, "this needs cluster level %d", api.KeyOperationsLevel).
			WithNext("when all members and nodes run this version: stead cluster set level=%d", api.KeyOperationsLevel)
	}
	switch err := allower.AllowKeyRecords(ctx, m.registration.ID); {
	case err == nil:
		m.hasKeyRecords.Store(true)
		return nil
	case api.CodeOf(err) == api.CodeUnsupported:
		return endpoint.ProblemOf(err)
	default:
		return api.NewProblem(api.CodeNoLeader, "the first use of this needs the control plane: %v", err)
	}
}
