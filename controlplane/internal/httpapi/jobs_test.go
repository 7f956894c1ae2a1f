package httpapi

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/access"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// TestJobsOfReaders: readers see a job's counts, but neither its request, nor keys, nor responses.
func TestJobsOfReaders(t *testing.T) {
	job := tenants.Job{Request: &api.JobRequest{Body: "secret"}, Prefix: "acme", Failed: 1}
	for role, sees := range map[transport.Role]bool{transport.RoleOperator: true, transport.RoleReader: false, transport.RoleNode: false} {
		caller := transport.Identity{Role: role, Name: "bob"}
		shown := shownJob(httptest.NewRequestWithContext(context.WithValue(t.Context(), callerKey{}, caller), "GET", "/v1/jobs", nil), job)
		if (shown.Request != nil) != sees || (shown.Prefix != "") != sees || shown.Failed != 1 {
			t.Errorf("%s gets %+v", role, shown)
		}
		if problem := access.RuleOf("GET", "/v1/jobs/{id}/failures").Check(caller, "1"); (problem == nil) != sees {
			t.Errorf("%s lists failures: %v", role, problem)
		}
	}
}
