package noroute

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestIs(t *testing.T) {
	f := func(err error, want bool) {
		t.Helper()
		if got := Is(fmt.Errorf("cannot do it: %w", err)); got != want {
			t.Errorf("%v: got %v", err, got)
		}
	}
	f(Path("/v1/traffic"), true)
	f(Method("/v1/ring/changes", []string{"GET", "PUT"}), true)
	f(AtLeader(api.CodeNotFound, "c1", "GET", "/v1/traffic"), true)
	f(AtLeader(api.CodeMethodNotAllowed, "c1", "POST", "/v1/ring/changes"), true)

	// Releases send these.
	f(api.NewProblem(api.CodeNotFound, "/v1/traffic is not a path of the control API"), true)
	f(api.NewProblem(api.CodeNotFound, "member c1 leads, and its version has no /v1/traffic yet"), true)
	f(api.NewProblem(api.CodeMethodNotAllowed, "/v1/ring/changes allows GET"), true)

	f(Path("/v1/members/"), false)
	f(api.NewProblem(api.CodeNotFound, "there is no token biling"), false)
	f(api.NewProblem(api.CodeNotFound, "there is no token /x is not a path of the control API"), false)
	f(api.NewProblem(api.CodeNotFound, "this host serves only the routes of the role tenants"), false)
	f(api.NewProblem(api.CodeNotFound, "/v1/cluster is not served here"), false)
	f(api.NewProblem(api.CodeMethodNotAllowed, "POST is not one of GET, PUT"), false)
	f(api.NewProblem(api.CodeNodeUnknown, "/v1/traffic is not a path of the control API"), false)
	f(errors.New("/v1/traffic is not a path of the control API"), false)
}
