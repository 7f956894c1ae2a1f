//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// faultsCluster is a cluster with TLS, in which each process has its own host.
type faultsCluster struct {
	*testing.T
	network   *hosts.Network
	dir       string
	processes map[string]*cluster.Process
	client    *client.Client
}

// stoppedProxy is stopped as intended while others fail.
const stoppedProxy = "p3"

// Hosts of the cluster, named after the processes that run there. Service w1 is behind sidecar s1, and w2 behind s2.
var (
	faultMembers  = []string{"c1", "c2", "c3", "c4", "c5"}
	faultNodes    = []string{"n1", "n2"}
	faultProxies  = []string{"p1", "p2", stoppedProxy}
	faultSidecars = []string{"s1", "s2"}
	faultServices = []string{"w1", "w2"}
)

func startFaultsCluster(t *testing.T) *faultsCluster {
	t.Helper()
	var names []string
	for _, some := range [][]string{faultMembers, faultNodes, faultProxies, faultSidecars, faultServices} {
		names = append(names, some...)
	}
	network, err := hosts.NewNetwork(1, 0, 0, names...)
	if err != nil {
		t.Skip(err)
	}
	c := &faultsCluster{T: t, network: network, dir: t.TempDir(), processes: make(map[string]*cluster.Process)}
	if err := pki.Init(c.pki(), "test", 60, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, name := range faultMembers {
		c.start(name, transport.RoleMember, "control", "--name", name, "--listen", c.at(name, 7400), "--raft-listen", c.at(name, 7401),
			"--join", c.members(), "--expect", fmt.Sprint(len(faultMembers)), "--state", "none", "--slots", "256", "--plan-delay", "200ms")
	}
	for _, name := range faultServices {
		path, args := network.Command(name, "python3", "-m", "http.server", "--bind", network.Address(name), "--directory", t.TempDir(), "8000")
		c.processes[name] = cluster.Run(t, name, path, args...)
	}
	for i, name := range faultSidecars {
		c.start(name, transport.RoleNode, "sidecar", "--id", name, "--listen", c.at(name, 7500), "--admin-listen", "0.0.0.0:7501", "--control", c.members(),
			"--upstream", c.at(faultServices[i], 8000), "--health", "/")
	}
	for _, name := range faultProxies {
		c.start(name, transport.RoleProxy, "proxy", "--id", name, "--listen", c.at(name, 8080), "--admin-listen", ":8081", "--control", c.members(), "--insecure-clients")
	}
	files := c.issue(transport.RoleOperator, faultsOperator, "")
	security, err := transport.LoadTLS(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.client, err = client.New(client.Config{Members: strings.Split(c.members(), ","), Actor: "test", Security: transport.Security{TLS: security}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.client.Close)
	c.addNodes()
	c.awaitHealthy()
	if _, err := c.client.Rebalance(t.Context()); err != nil { // the first node has all slots
		t.Fatal(err)
	}
	return c
}

// addNodes adds nodes of the key-value store to the sidecars. The cluster has both kinds only while it changes from one to the other.
func (c *faultsCluster) addNodes() {
	c.Helper()
	wait.NoError(c, func() error {
		if known, err := c.client.Cluster(c.Context()); err != nil || known.Nodes.Up != len(faultSidecars) {
			return fmt.Errorf("not all sidecars are up: %v", err)
		}
		return nil
	})
	kind := api.KindKV
	if _, err := c.client.SetCluster(c.Context(), api.SettingsPatch{Kind: &kind}); err != nil {
		c.Fatal(err)
	}
	for _, name := range faultNodes {
		c.start(name, transport.RoleNode, "node", "--id", name, "--listen", c.at(name, 7500), "--control", c.members())
	}
}

func (c *faultsCluster) pki() string { return filepath.Join(c.dir, "pki") }

func (c *faultsCluster) at(name string, port int) string {
	return fmt.Sprintf("%s:%d", c.network.Address(name), port)
}

func (c *faultsCluster) members() string {
	var addresses []string
	for _, name := range faultMembers {
		addresses = append(addresses, c.at(name, 7400))
	}
	return strings.Join(addresses, ",")
}

// faultsOperator is the name in the certificate of the client and the commands.
const faultsOperator = "ann"

// files returns the paths of a certificate that issue has made.
func (c *faultsCluster) files(role transport.Role, name string) transport.Files {
	base := filepath.Join(c.pki(), string(role)+"-"+name)
	return transport.Files{Cert: base + ".pem", Key: base + "-key.pem", CA: filepath.Join(c.pki(), pki.CAName)}
}

// issue makes a certificate, for a host unless that is "".
func (c *faultsCluster) issue(role transport.Role, name, host string) transport.Files {
	c.Helper()
	request := pki.Request{Role: role, Name: name, Days: 60}
	if host != "" {
		request.Hosts = []string{host}
	}
	if _, err := pki.Issue(c.pki(), c.pki(), request, time.Now()); err != nil {
		c.Fatal(err)
	}
	return c.files(role, name)
}

// start starts a process of the cluster on its host.
func (c *faultsCluster) start(name string, role transport.Role, args ...string) {
	c.Helper()
	files := c.issue(role, name, c.network.Address(name))
	args = append(args, "--data-dir", filepath.Join(c.dir, name), "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA)
	path, all := c.network.Command(name, append([]string{cluster.Binary(c.T)}, args...)...)
	c.processes[name] = cluster.Run(c.T, name, path, all...)
}

// awaitHealthy waits until all members, nodes and proxies are up, and every slot has a node.
func (c *faultsCluster) awaitHealthy() {
	c.Helper()
	wait.For(c, "all processes", c.isHealthy)
}

func (c *faultsCluster) isHealthy() bool {
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	known, err := c.client.Cluster(ctx)
	if err != nil || known.Leader == "" || known.Nodes.Up < len(faultNodes)+len(faultSidecars) || known.Unassigned > 0 {
		return false
	}
	for _, member := range known.Members {
		if !member.Alive {
			return false
		}
	}
	proxies, err := c.client.Proxies(ctx)
	up := 0
	for _, proxy := range proxies.Proxies {
		if proxy.Status == "up" {
			up++
		}
	}
	return err == nil && up == len(faultProxies)
}
