//go:build e2e

package e2e

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
)

// TestServicesWithTLS has three services whose nodes have the same ids. Each node's certificate names its service.
func TestServicesWithTLS(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1, TLS: true})
	shop := c.AddService(api.ServiceAdd{Name: "shop", Routes: []string{"/kv/cart"}, SlotBits: api.SlotBitsMin, Replicas: 2, MinInSync: 2}, 2)
	assets := c.AddService(api.ServiceAdd{Name: "assets", Routes: []string{"/assets"}, Stateless: true}, 2)
	f := func(of *cluster.Cluster, service, path, want string) {
		t.Helper()
		direct, err := client.NewTransport(client.TransportConfig{Members: of.APIs, Service: service, Security: c.Security(transport.RoleClient, "app")})
		if err != nil {
			t.Fatal(err)
		}
		defer direct.Close()
		response, err := (&http.Client{Transport: direct}).Get("http://example.com" + path)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), want) {
			t.Errorf("%s has %s %q at %s, want %q", service, response.Status, body, path, want)
		}
	}
	must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte("cart")), []byte("two copies"))
	f(shop, "shop", "/kv/cart", "two copies")
	f(assets, "assets", "/assets/a", "entries are at /kv/") // only a node says so
}
