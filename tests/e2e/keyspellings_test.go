//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/tier"
)

// TestQueryRulesKeepTheirKeys: a rule that leaves + as it is, as stored before level 17, keeps its keys when another rule is added. Only
// the operator changes them, with --force.
func TestQueryRulesKeepTheirKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: []string{"--keys", "query:room+plus"}})
	c.Static("s1", echoService(t, "s1"))
	hasKey := func(query, want string) {
		t.Helper()
		c.Await(query+" to have the key "+want, func(ctx context.Context) bool {
			got, err := try(ctx, "GET", "http://"+c.ProxyAddrs[0]+"/?"+query, nil)
			return err == nil && got.status == http.StatusOK && echoed(t, conformance.Response{Body: got.body}).Key == want
		})
	}
	hasKey("room=a+b", "a%2Bb")
	stead(t, c, "cluster", "set", "keys=query:room,query:yard")
	hasKey("yard=a+b", "a%20b")
	hasKey("room=a+b", "a%2Bb")
	stead(t, c, "cluster", "set", "--force", "keys=query:room+space")
	hasKey("room=a+b", "a%20b")
}
