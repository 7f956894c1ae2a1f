//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
)

// TestConsoleOfServices looks at two services whose nodes have the same id, and at a stateless one. The cluster has TLS.
func TestConsoleOfServices(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 1, Nodes: 1, TLS: true})
	files := c.Files(transport.RoleOperator, "ann")
	credentials := []string{"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA}
	page := browser.Open(t, consoleAt(t, c, c.APIs[0], credentials...))
	picture := pictures(t, page)
	page.Await("1 of 1 up", "Last changes")
	if text := page.Text(); strings.Contains(text, "Services") {
		t.Errorf("with one service, the page has:\n%s", text)
	}

	shop := c.AddService(api.ServiceAdd{Name: "shop", Routes: []string{"/kv/shop"}}, 1)
	if _, err := c.Client.AddService(t.Context(), api.ServiceAdd{Name: "assets", Routes: []string{"/assets"}, Stateless: true}); err != nil {
		t.Fatal(err)
	}
	page.Await("/kv/shop", "/assets", "stateless", "all other requests", "0 of 0 up", "there are no nodes", "/services/assets/v1/nodes")
	picture("services")

	page.Click("assets")
	page.Await("Stead assets", "There are no nodes")
	if page.Link("Keys") != "" {
		t.Error("a stateless service has a page of keys")
	}
	page.Click("Services")
	page.Click("shop")
	page.Await("Stead shop", "1 of 1 up")
	page.Click("Nodes")
	page.Click("n1")
	page.Await("Node n1", shop.NodeAddrs[0])
	page.Type("Where is a key?", "<b>acme")
	page.Await("<b>acme is on n1")
	page.Click("Or find the node of a request")
	page.Type("Path or URL", "/assets/a.css")
	page.Await("The request goes to the service assets")
	for name, text := range map[string]string{
		"Ring": "4,096 slots", "Jobs": "stead --service shop keys each", "Alarms": "No key has an alarm.", "Proxies": "p1", "History": "register n1",
	} {
		page.Click(name)
		page.Await(text, "Stead shop")
	}
	picture("service")

	c.Members[0].Kill() // the only one that the command was given
	shop.Nodes[0].Kill()
	page.Click("Services")
	page.Await("n1 is down", "stead --service shop doctor", "All services", "c1")
	picture("services-node-down")
	page.Go(strings.TrimSuffix(page.Address(), "#/") + "#/nodes/n1") // an address from the time with one service
	page.Await("Node n1", c.NodeAddrs[0])
	page.Back()
	page.Await("all other requests")

	page.Go(consoleAt(t, c, c.APIs[1], append(credentials, "--service", "shop")...))
	page.Await("Stead shop", "0 of 1 up")
	if faults := page.Faults(); len(faults) > 0 {
		t.Errorf("the pages have faults: %q", faults)
	}
}
