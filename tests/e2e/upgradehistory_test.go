//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestUpgradeKeepsTheHistory: a cluster of level 15 is stopped and upgraded. It keeps its history. The command of that release still
// pages through all changes, and its conditions still pass after moves that had no change before.
func TestUpgradeKeepsTheHistory(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released := cluster.BinaryOf(t, level15Release)
	c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2, Binary: released,
		ControlArgs: []string{"--slots", "256"}})
	earlier := func(args ...string) string {
		t.Helper()
		command := exec.Command(released, args...)
		command.Env = append(os.Environ(), c.Environment()...)
		output, err := command.Output()
		if err != nil {
			t.Fatalf("%s %v: %v", level15Release, args, err)
		}
		return string(output)
	}
	c.Settle()
	load, _ := startWrites(t, c)
	weight := steadCode[api.ChangeResponse](t, c, 0, "nodes", "weight", "n1", "2", "--actor", "ann").Change
	c.Settle()
	diff := earlier("ring", "diff", fmt.Sprint("c", weight))

	upgradeAll(t, c, c.Nodes)
	blamed := blameAll(t, c)
	stead(t, c, "cluster", "set", fmt.Sprint("level=", api.LevelSupported))
	if upgraded := blameAll(t, c); !isSuffixOfEach(blamed, upgraded) {
		t.Errorf("the upgraded cluster has the moves\n%v\nand not\n%v", upgraded, blamed)
	}

	base := restartUnnoticed(t, c)
	earlier("nodes", "maintenance", "n3", "--for", "1s", "--check-change", fmt.Sprint(base))
	_, err := c.Client.Rebalance(client.WithIfMatch(t.Context(), base))
	if api.CodeOf(err) != api.CodePrecondition {
		t.Errorf("after a maintenance, an earlier condition gets: %v", err)
	}
	load.check(0, 100)
	c.CheckNoCutOff()

	for range 1100 {
		if _, err := c.Client.RecordDataChange(t.Context(), api.DataChange{Cause: "keys create"}); err != nil {
			t.Fatal(err)
		}
	}
	var ids []api.ChangeID
	for page := (api.ChangeList{Next: 1 << 40}); page.Next != 0; {
		text := earlier("ring", "history", "--limit", "300", "--before", fmt.Sprint(page.Next), "-o", "json")
		page = api.ChangeList{}
		mustDecode(t, text, &page)
		for _, change := range page.Changes {
			ids = append(ids, change.ID)
		}
	}
	if len(slices.Compact(ids)) != int(ids[0]) || ids[len(ids)-1] != 1 {
		t.Errorf("the earlier command lists %d changes, from %d to %d", len(ids), ids[0], ids[len(ids)-1])
	}
	if after := earlier("ring", "diff", fmt.Sprint("c", weight)); after != diff {
		t.Errorf("the change was\n%s\nand is now\n%s", diff, after)
	}
	stead(t, c, "nodes", "weight", "n1", "1")
	c.Settle()
	earlier("ring", "rollback", fmt.Sprint(weight))
	c.Settle()
	if back, err := c.Client.Diff(t.Context(), fmt.Sprint("c", weight), ""); err != nil || back.Moved != 0 {
		t.Errorf("after a rollback to the old change, %d slots are elsewhere: %v", back.Moved, err)
	}
}

// restartUnnoticed has a node register again while it counts as up, which below level 16 adds no change. It returns the newest change
// before that. Only incidental ones follow it.
func restartUnnoticed(t *testing.T, c *cluster.Cluster) api.ChangeID {
	t.Helper()
	base := steadCode[api.ChangeList](t, c, 0, "ring", "history").Changes[0].ID
	for _, peer := range c.Nodes[1:] {
		peer.Pause() // it would report the crash
	}
	c.Nodes[0].Kill()
	c.Nodes[0].Start()
	awaitMoved(t, c, "n1", func(slots int) bool { return slots == 0 })
	for _, peer := range c.Nodes[1:] {
		peer.Signal(syscall.SIGCONT)
	}
	c.Settle()
	if newest := steadCode[api.ChangeList](t, c, 0, "ring", "history").Changes[0]; newest.Kind != api.ChangeKindRestart {
		t.Fatalf("the restart has led to\n%s", stead(t, c, "ring", "history"))
	}
	return base
}
