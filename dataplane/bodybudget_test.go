package dataplane

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

// TestBodyBudgetExceeded checks that, if no more long bodies can be buffered, a request is refused only if its key is
// in the body.
func TestBodyBudgetExceeded(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	view := ringWithRules(t, api.NoKeyReject, []string{"path:/kv/{key}", "json:/id"}, up("n1", node.address()))
	proxy, _ := start(t, view, func(c *Config) { c.BodiesHeld = 0 })
	post := func(target string, size int) string {
		body := `{"id":"a","pad":"` + strings.Repeat("x", size) + `"}`
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", target, len(body), body)
	}
	served(t, proxy, post("/kv/a", upstream.ReplayMax/2), "ok")
	served(t, proxy, post("/x", upstream.ShortBodyMax/2), "ok")
	refused(t, proxy, post("/x", 2*upstream.ShortBodyMax), 503, string(api.CodeOverloaded))
	if proxy.dispatcher.BodyBudget().Reserved() != 0 {
		t.Errorf("%d bytes remain reserved", proxy.dispatcher.BodyBudget().Reserved())
	}
}
