package compat

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const (
	level11Release = "6ef90dd"
	level12Release = "7ad4e89"
	level13Release = "88799e3"
	level15Release = "6d4476a"
	level16Release = "f6cd4ee"
	lastRelease    = cluster.LastRelease
)

// recentReleases have recorded an archive.
var recentReleases = []string{level11Release, level12Release, level13Release, level15Release, level16Release, lastRelease}

// shortReleases are the only ones that get all tests under -short.
var shortReleases = []string{lastRelease}

// releasesFrom returns a recent release and all later ones.
func releasesFrom(first string) []string { return recentReleases[slices.Index(recentReleases, first):] }

// goBack has the last release take over. Its replicas must agree with each other and with the archive. goBack returns its binary.
func goBack(t *testing.T, end func(*cluster.Process), control, proxy server, nodes []*cluster.Process) string {
	t.Helper()
	released := cluster.BinaryOf(t, lastRelease)
	switchTo(t, released, end, control, proxy, nodes)
	run(t, released, "slots", "check", "--control", control.address)
	run(t, released, "archive", "drill", "--all", "--control", control.address)
	return released
}

// switchTo ends all processes, and starts a binary on their directories. No other runs beside it, and could supply what it cannot read.
func switchTo(t *testing.T, binary string, end func(*cluster.Process), control, proxy server, nodes []*cluster.Process) {
	t.Helper()
	for _, p := range append(append([]*cluster.Process{proxy.Process}, nodes...), control.Process) {
		end(p)
		p.Upgrade(binary)
	}
	control.Start()
	awaitLeader(t, control.address)
	for _, node := range nodes {
		boot := get(t, control.address, "/v1/nodes/"+node.Name)["boot"]
		node.Start()
		wait.For(t, node.Name+" to register", func() bool { return get(t, control.address, "/v1/nodes/"+node.Name)["boot"] != boot })
	}
	awaitReplicas(t, control.address)
	proxy.Start()
	wait.For(t, "the proxy", func() bool { return send(t, "GET", "http://"+proxy.address+"/", nil).status != 0 })
}

// awaitReplicas waits until two nodes are in sync for every slot, and the wanted one is its primary.
func awaitReplicas(t *testing.T, control string) {
	t.Helper()
	wait.For(t, "two replicas of each slot", func() bool {
		slots, _ := get(t, control, "/v1/slots")["slots"].([]any)
		for _, slot := range slots {
			isr, _ := slot.(object)["isr"].([]any)
			want, _ := slot.(object)["want"].([]any)
			if len(isr) != 2 || len(want) != 2 || isr[0].(object)["node"] != want[0] {
				return false
			}
		}
		return len(slots) > 0
	})
}

// raiseLevel checks that the leader has raised the recorded cluster to the oldest level by itself, and gives it the newest one.
func raiseLevel(t *testing.T, control string) {
	t.Helper()
	same(t, "the level after the upgrade", float64(api.LevelOldest), get(t, control, "/v1/cluster")["level"])
	stead(t, "cluster", "set", fmt.Sprint("level=", api.LevelSupported), "--control", control)
	same(t, "the newest level", float64(api.LevelSupported), get(t, control, "/v1/cluster")["level"])
}
