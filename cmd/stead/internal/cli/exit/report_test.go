package exit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/noroute"
)

func TestUpgradeIsAdvisedOnlyForRoutes(t *testing.T) {
	f := func(problem *api.Problem, want bool) {
		t.Helper()
		if next := NextStep(fmt.Errorf("cannot do it: %w", problem)); strings.Contains(next, "upgrade") != want {
			t.Errorf("%v: the advice is %q", problem, next)
		}
	}
	f(noroute.Path("/v1/traffic"), true)
	f(noroute.Method("/v1/ring/changes", []string{"GET"}), true)
	f(api.NewProblem(api.CodeNotFound, "there is no erasure 7"), false)
	f(api.NewProblem(api.CodeNotFound, "the node has not set such a file aside"), false)
	f(api.NewProblem(api.CodeNotFound, "this host serves only the routes of the role tenants"), false)
}
