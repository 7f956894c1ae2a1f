package tests

import (
	"testing"

	"github.com/stead-io/stead/internal/tokens"
	"github.com/stead-io/stead/tests/internal/routes"
)

// TestEveryRouteIsDecided fails for a route of a member, node or proxy for which routes.txt does not say what a token gets.
func TestEveryRouteIsDecided(t *testing.T) {
	for _, route := range routes.All(t, "..") {
		isOpened := route.Process == routes.Member && tokens.IsRoute(route.Method, route.Path)
		if isOpened != (route.Access == routes.Allowed) {
			t.Errorf("%s is %s in routes.txt, and tokens.Routes differs", route, route.Access)
		}
	}
}
