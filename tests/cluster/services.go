package cluster

import (
	"context"
	"os"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// AddService adds a service, starts nodes of the key-value store for it, and waits until it has settled. See [Cluster.Service].
func (c *Cluster) AddService(add api.ServiceAdd, nodes int) *Cluster {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), Timeout)
	defer cancel()
	if _, err := c.Client.AddService(ctx, add); err != nil {
		c.t.Fatal(err)
	}
	added := c.Service(add.Name)
	for range nodes {
		added.AddNode()
	}
	if nodes > 0 {
		added.assign()
	}
	added.Settle()
	return added
}

// Service returns the cluster as an added service sees it: with the members and proxies that c has now, and without nodes. Its Client,
// Environment, Settle, Static and AddNode are those of that service. The ids of its nodes begin with n1 again, in new directories.
func (c *Cluster) Service(name string) *Cluster {
	c.t.Helper()
	nodesDir, err := os.MkdirTemp(c.dir, name+"-")
	if err != nil {
		c.t.Fatal(err)
	}
	added := &Cluster{
		t: c.t, dir: c.dir, binary: c.binary, options: c.options, issued: c.issued,
		service: name, nodesDir: nodesDir, nodeProcesses: make(map[api.NodeID]*Process),
		Members: slices.Clip(c.Members), APIs: slices.Clip(c.APIs), DNSAddrs: c.DNSAddrs,
		Proxies: slices.Clip(c.Proxies), ProxyAddrs: slices.Clip(c.ProxyAddrs), AdminAddrs: slices.Clip(c.AdminAddrs),
	}
	added.Connect()
	return added
}

// serviceArgs are the flags that give a node its service and its certificate.
func (c *Cluster) serviceArgs(id string) []string {
	if c.service == "" {
		return c.TLSArgs(transport.RoleNode, id)
	}
	return append([]string{"--service", c.service}, c.TLSArgs(transport.RoleNode, c.service+"/"+id)...)
}

// servicePath returns a path of a member or a proxy for the service.
func (c *Cluster) servicePath(path string) string {
	if c.service == "" {
		return path
	}
	return api.ServicesPrefix + c.service + path
}

// serviceSettings has the settings that decide whether a node's certificate holds for the service.
func (c *Cluster) serviceSettings() api.Settings {
	return api.Settings{Service: c.service, Added: c.service != ""}
}
