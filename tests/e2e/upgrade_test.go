//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

func startLastRelease(t *testing.T) *cluster.Cluster {
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 2, Nodes: 3, State: api.StateManaged, Replicas: 3,
		Binary: cluster.BinaryOf(t, cluster.LastRelease), ControlArgs: []string{"--slots", "256"}})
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

// TestRollingUpgrade: each process of the last release is replaced by today's, and no request fails.
func TestRollingUpgrade(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, today := startLastRelease(t), cluster.Binary(t)
	clients := startStrictLoad(t, c.ProxyAddrs...)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Members, c.APIs)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Nodes, c.NodeAddrs)
	clients.awaitRequests(200)
	clients.end()
	c.CheckNoCutOff()
}

// TestUpgradeFromLastRelease: under load, each process of the last release is replaced by today's, and then by that release's again, which
// finds what a kill has left. Nothing acknowledged is lost, and the level is still held after the next upgrade.
func TestUpgradeFromLastRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, released, today := startLastRelease(t), cluster.BinaryOf(t, cluster.LastRelease), cluster.Binary(t)
	l, _ := startWrites(t, c)
	replaceEach(t, c, today, (*cluster.Process).StopOrKill, c.Members, c.APIs)
	stead(t, c, "cluster", "set", "level=hold")
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Nodes, c.NodeAddrs)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Proxies, c.AdminAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Nodes, c.NodeAddrs)
	replaceEach(t, c, released, (*cluster.Process).Kill, c.Members, c.APIs)
	replaceEach(t, c, today, (*cluster.Process).StopOrKill, c.Members, c.APIs)
	c.Await("the held level", func(ctx context.Context) bool {
		shown, err := c.Client.Cluster(ctx)
		return err == nil && shown.LevelHeld
	})
	l.check(0, 500)
	c.CheckNoCutOff()
}

// TestUpgradeToServices: nodes of the last release name their service. They are upgraded under load before the members, whose API has no
// paths for services yet. Then the cluster gets a second service.
func TestUpgradeToServices(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	named, today := []string{"--service", "shop"}, cluster.Binary(t)
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 2, Nodes: 3, State: api.StateManaged, Replicas: 3,
		Binary: cluster.BinaryOf(t, cluster.LastRelease), ControlArgs: append([]string{"--slots", "256"}, named...), NodeArgs: named})
	clients := startStrictLoad(t, c.ProxyAddrs...)
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Nodes, c.NodeAddrs)
	expectStead(t, c.Environment(), "nodes --service shop", 0, "n3")
	expectStead(t, c.Environment(), "services", 0, "shop ")
	expectStead(t, c.Environment(), "services add blog", 1, "upgrade")
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Members, c.APIs)
	expectStead(t, c.Environment(), "services add blog", 1, "level")
	replaceEach(t, c, today, (*cluster.Process).Stop, c.Proxies, c.AdminAddrs)
	c.Settle()
	stead(t, c, "cluster", "set", fmt.Sprint("level=", api.ServicesLevel))
	blog := c.AddService(api.ServiceAdd{Name: "blog", Routes: []string{"blog.example"}, SlotBits: api.SlotBitsMin}, 0)
	for _, id := range []string{"n1", "n2"} {
		blog.RunNode(t, id, today, "node", "--service", "blog", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir())
	}
	blog.Settle()
	ofBlog := hostedValues{t, c.ProxyAddrs[0], "blog.example"}
	ofBlog.write("blog")
	clients.awaitRequests(200)
	clients.end()
	ofBlog.check("blog")
	released := cluster.BinaryOf(t, cluster.LastRelease)
	if output, err := exec.Command(released, "nodes", "--control", c.APIs[0]).CombinedOutput(); err != nil || !strings.Contains(string(output), "n3") {
		t.Errorf("the last release's command lists the nodes with %v:\n%s", err, output)
	}
}

// trailingLogs is how many entries a member of TestMembersOfBothBuilds keeps before its snapshot.
const trailingLogs = 5

// TestMembersOfBothBuilds: members of the last release lead and send a snapshot to one of today, and then the other way round. The two
// builds have different versions of the Raft library.
func TestMembersOfBothBuilds(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released, today := cluster.BinaryOf(t, cluster.LastRelease), cluster.Binary(t)
	c := cluster.Start(t, cluster.Options{Members: 3, Binary: released, ControlArgs: []string{"--log-level", "debug",
		"--raft-snapshot-interval", "100ms", "--raft-snapshot-threshold", "10", "--raft-trailing-logs", fmt.Sprint(trailingLogs)}})
	catchUpFromSnapshot(t, c, 2, today)
	c.Members[1].StopOrKill()
	startWith(c, c.Members[1], today, c.APIs[1])
	catchUpFromSnapshot(t, c, 0, released)
}

// catchUpFromSnapshot stops a member until the others have dropped the entries that it lacks, and starts it with a binary. Then that
// member must lead with all changes.
func catchUpFromSnapshot(t *testing.T, c *cluster.Cluster, lagging int, binary string) {
	t.Helper()
	const installed = "Installed remote snapshot"
	member := c.Members[lagging]
	member.StopOrKill()
	var newest api.ChangeID
	write := func(ctx context.Context) bool {
		response, err := c.Client.RecordDataChange(ctx, api.DataChange{Cause: "keys create"})
		newest = max(newest, response.Change)
		return err == nil
	}
	c.Await("a write without "+member.Name, write)
	var lacked uint64 // an entry that the member lacks
	c.Await("the leader's index", func(ctx context.Context) bool {
		leader := stages(ctx, c)[c.Members[c.Leader()].Name]
		lacked = leader.Applied
		return leader.Leader
	})
	for i := range c.Members {
		c.Await("a shorter log", func(ctx context.Context) bool {
			return i == lagging || write(ctx) && hasDropped(c.MemberDir(i), lacked)
		})
	}

	before := strings.Count(member.Output(), installed)
	startWith(c, member, binary, c.APIs[lagging])
	wait.For(t, member.Name+" to install a snapshot", func() bool { return strings.Count(member.Output(), installed) > before })
	c.Await(member.Name+" to lead", func(ctx context.Context) bool {
		return c.Leader() == lagging || c.Client.TransferLeader(ctx, member.Name) == nil && c.Leader() == lagging
	})
	if shown := steadCode[api.ChangeList](t, c, 0, "ring", "history").Changes[0].ID; shown < newest {
		t.Errorf("%s leads with change %d, and change %d was acknowledged", member.Name, shown, newest)
	}
	c.Await("a write through "+member.Name, write)
}

// hasDropped reports whether a member's log has lost an entry. Raft shortens the log after each snapshot, so it has done that for the
// older of two.
func hasDropped(dir string, entry uint64) bool {
	saved, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*[0-9]")) // the pattern is valid
	return len(saved) >= 2 && !slices.ContainsFunc(saved, func(path string) bool {
		var term, index uint64
		_, err := fmt.Sscanf(filepath.Base(path), "%d-%d-", &term, &index)
		return err != nil || index <= entry+trailingLogs
	})
}
