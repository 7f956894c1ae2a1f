//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// Commits of releases. Only the processes of the last one run beside today's.
const (
	lastRelease    = "f6cd4ee"
	level15Release = "6d4476a" // the last one without the ledger
	level12Release = "7ad4e89"
)

func startRelease(t *testing.T, release string) *cluster.Cluster {
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 2, Nodes: 3, State: api.StateManaged, Replicas: 3,
		Binary: cluster.BinaryOf(t, release), ControlArgs: []string{"--slots", "256"}})
	c.Settle()
	return c
}

// startWith starts a stopped process with a binary, and waits until it is ready.
func startWith(c *cluster.Cluster, process *cluster.Process, binary, address string) {
	process.Upgrade(binary)
	process.Start()
	c.Await(process.Name+" to be ready", func(ctx context.Context) bool {
		got, err := try(ctx, "GET", "http://"+address+"/readyz", nil)
		return err == nil && got.status == http.StatusOK
	})
}

// replaceEach ends each process in turn, and starts it with a binary.
func replaceEach(t *testing.T, c *cluster.Cluster, binary string, end func(*cluster.Process), processes []*cluster.Process, addresses []string) {
	for i, process := range processes {
		end(process)
		startWith(c, process, binary, addresses[i])
		stead(t, c, "nodes", "wait")
		pause(200 * time.Millisecond)
	}
}

// upgradeAll stops all processes of a cluster, and starts them with today's binary.
func upgradeAll(t *testing.T, c *cluster.Cluster, nodes []*cluster.Process) {
	for _, process := range slices.Concat(c.Proxies, nodes, c.Members) {
		process.StopOrKill()
		process.Upgrade(cluster.Binary(t))
	}
	for _, process := range slices.Concat(c.Members, nodes, c.Proxies) {
		process.Start()
	}
	c.AwaitMembers()
	c.Settle()
}

// awaitLevelFinding waits until the doctor says something about the level.
func awaitLevelFinding(t *testing.T, c *cluster.Cluster, text string) {
	t.Helper()
	wait.For(t, "the doctor to say: "+text, func() bool {
		output, _ := steadTry(t, c, "doctor") // warnings end with 1
		return strings.Contains(output, text)
	})
}

// TestRollingUpgrade: each process of the last release is replaced by today's, and no request fails. The doctor names the processes
// that the next level waits for.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	c, today := startRelease(t, lastRelease), cluster.Binary(t)
	clients := startStrictLoad(t, c.ProxyAddrs...)
	if output, err := steadTry(t, c, "cluster", "set", "level=17"); err == nil {
		t.Fatalf("level 17 with old members: %s", output)
	}
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Members, c.APIs)
	awaitLevelFinding(t, c, "level 17 waits for a newer build of proxy p1, proxy p2, node n1, node n2, node n3")
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Nodes, c.NodeAddrs)
	awaitLevelFinding(t, c, "level 16; it rises to 17 at ")
	stead(t, c, "cluster", "set", "level=17")
	clients.awaitRequests(200)
	clients.end()
	c.CheckNoCutOff()
}

// TestUpgradeFromLastRelease: under load, each process of the last release is replaced by today's, and then by that release's again, which
// finds what a kill has left. Nothing acknowledged is lost, and the level is still held after the next upgrade.
func TestUpgradeFromLastRelease(t *testing.T) {
	t.Parallel()
	c, released, today := startRelease(t, lastRelease), cluster.BinaryOf(t, lastRelease), cluster.Binary(t)
	l, _ := startWrites(t, c)
	replaceEach(t, c, today, (*cluster.Process).StopOrKill, c.Members, c.APIs)
	stead(t, c, "cluster", "set", "level=hold")
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Nodes, c.NodeAddrs)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Nodes, c.NodeAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Members, c.APIs)
	replaceEach(t, c, today, (*cluster.Process).StopOrKill, c.Members, c.APIs)
	awaitLevelFinding(t, c, "level 16, which is held")
	l.check(0, 500)
	c.CheckNoCutOff()
}

// TestOlderProcessesAreRefused: an operator tries to upgrade a cluster from before the last release one process at a time. The old member
// and the old nodes are told so, and have lost nothing when they run today's binary.
func TestOlderProcessesAreRefused(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, today := startRelease(t, level15Release), cluster.Binary(t)
	l, _ := startWrites(t, c)
	wait.For(t, "writes", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.keys) >= 100
	})
	for _, node := range c.Nodes {
		node.ExpectEnd()
	}
	oldMember := c.Members[2]
	oldMember.StopOrKill()
	for _, member := range c.Members[:2] {
		member.StopOrKill()
		member.Upgrade(today)
	}
	c.Members[0].Start()
	c.Members[1].Start()
	for _, node := range c.Nodes {
		if code := node.Ended(); code == 0 || !strings.Contains(node.Output(), "node "+node.Name+" is older than the release f6cd4ee1") {
			t.Errorf("%s ended with %d: %s", node.Name, code, node.Output())
		}
	}
	oldMember.Start()
	const refusal = "member c3 is older than the release f6cd4ee1"
	wait.For(t, "the member's refusal", func() bool { return strings.Contains(oldMember.Output(), refusal) })
	awaitLevelFinding(t, c, refusal)

	oldMember.StopOrKill()
	startWith(c, oldMember, today, c.APIs[2])
	for _, node := range c.Nodes {
		node.Upgrade(today)
		node.Start()
	}
	c.Settle()
	l.check(0, 100)
}
