//go:build e2e

package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// replaceOldestMember replaces the first member by one at a new address, and returns what the command has said. The command knows
// only the member that leaves.
func replaceOldestMember(t *testing.T, c *cluster.Cluster, name string) string {
	t.Helper()
	old := c.Members[0]
	c.AddMember(name, c.TLSArgs(transport.RoleMember, name)...)
	args := append([]string{"members", "replace", old.Name, name, "--control", c.APIs[0]}, c.TLSArgs(transport.RoleOperator, "ann")...)
	command := cluster.Run(t, "replace", cluster.Binary(t), args...)
	if code := command.Ended(); code != 0 {
		t.Fatalf("the replacement of %s ended with %d", old.Name, code)
	}
	old.Ended()
	c.Members, c.APIs = c.Members[1:], c.APIs[1:]
	c.Connect()
	return command.Output()
}

// TestAllMembersReplaced: under load, all three members are replaced, nodes and proxies restart with their old flags, and a node is
// killed. No request fails. The libraries have no proxies to fall back to, so they need the ring from the new members.
func TestAllMembersReplaced(t *testing.T) {
	t.Parallel()
	c := startManaged(t, 2, 3, 256)
	s := &conformanceFaults{t: t, Cluster: c}
	configs := make(map[string]conformance.Config)
	for _, program := range conformance.Programs {
		config := conformance.Config{Members: slices.Clone(c.APIs), DataDir: t.TempDir()}
		if !program.Library {
			config.Proxies = c.ProxyAddrs
		}
		configs[program.Name] = config
	}
	oldFlags := func(program conformance.Program) conformance.Config { return configs[program.Name] }
	s.clients = conformance.StartAll(t, oldFlags)
	s.underLoad("replacements", "", func() {
		for _, name := range []string{"c4", "c5", "c6"} {
			if said := replaceOldestMember(t, c, name); strings.Contains(said, "warning") {
				t.Errorf("all processes follow the members, but the command said:\n%s", said)
			}
		}
		c.Settle()
	})

	load := startSteadyLoad(t, c, sendWithRetry, keysOf(t, c, "", 8), conformanceInterval)
	for _, process := range slices.Concat(c.Nodes, c.Proxies) {
		process.Stop()
		process.Start()
		c.Settle()
	}
	load.end()
	load.checkNoFailures(t, 8)

	s.clients = append(s.clients, conformance.StartAll(t, oldFlags)...) // these have only the saved lists
	s.underLoad("killed node", "n1", func() {
		c.Nodes[0].Kill()
		awaitDown(c, "n1")
		pause(time.Second)
	})
}

// TestRenewalFollowsTheMembers: a new member renews the certificate of a proxy that runs, and the expired one of a node that starts.
func TestRenewalFollowsTheMembers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, Proxies: 1, TLS: true, CertificateLife: *renewalLife})
	replaceOldestMember(t, c, "c2")
	c.Settle()
	c.Nodes[0].Stop()
	renewals := func() int { return strings.Count(c.Proxies[0].Output(), "the certificate was renewed") }
	before := renewals()
	awaitLife()
	wait.For(t, "a renewal for the proxy", func() bool { return renewals() > before })
	c.Nodes[0].Start()
	c.Settle()
}
